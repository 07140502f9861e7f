"""Writes and reads a record with Confluent's Avro serializers, which fetch their own OAuth tokens."""

import sys

from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.serialization import MessageField, SerializationContext

url, token_endpoint = sys.argv[1:]
settings = {
    "url": url,
    "bearer.auth.credentials.source": "OAUTHBEARER",
    "bearer.auth.client.id": "application",
    "bearer.auth.client.secret": "secret",
    "bearer.auth.scope": "kafka",
    "bearer.auth.issuer.endpoint.url": token_endpoint,
    "bearer.auth.logical.cluster": "unused",
    "bearer.auth.identity.pool.id": "unused",
}
for topic in ["orders", "salaries"]:
    context = SerializationContext(topic, MessageField.VALUE)
    try:
        record = AvroSerializer(SchemaRegistryClient(settings), '"string"')("hello", context)
        print(AvroDeserializer(SchemaRegistryClient(settings))(record, context))
    except SchemaRegistryError as error:
        print(error.http_status_code)

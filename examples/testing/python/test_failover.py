import pytest
import raftsman
from confluent_kafka import Consumer, Producer


@pytest.mark.raftsman(nodes=3, topics={"orders": 6})
def test_records_survive_the_loss_of_a_leader(raftsman_cluster: raftsman.Cluster) -> None:
    kafka = raftsman_cluster
    producer = Producer({"bootstrap.servers": kafka.bootstrap_servers, "enable.idempotence": True})
    producer.produce("orders", b"before", partition=0)
    assert producer.flush(60) == 0

    leader = kafka.leader("orders", 0)
    leader.kill()
    producer.produce("orders", b"after", partition=0)
    assert producer.flush(60) == 0
    assert kafka.leader("orders", 0) is not leader

    consumer = Consumer({**kafka.client_properties, "group.id": "billing", "auto.offset.reset": "earliest"})
    consumer.subscribe(["orders"])
    values = [message.value() for message in consumer.consume(2, timeout=60)]
    consumer.close()
    assert values == [b"before", b"after"]

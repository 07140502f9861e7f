//! Object storage location and credentials. None of these settings is dynamic: a client that may
//! alter settings must not be able to redirect the records or the credentials.

use crate::table::*;

settings! {
    OfNode:
    REMOTE_STORAGE_URL: String = "remote.storage.url", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Object storage location: s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, or file:///PATH for \
         a directory that all brokers share. The prefix is optional."
    REMOTE_STORAGE_CREDENTIALS: String = "remote.storage.credentials",
        one_of(&["static", "environment", "web-identity", "container", "instance"]), none,
        AtStart, Live WhereSet, Raftsman;
        "Source of object storage credentials: static (the remote.storage settings), environment (the cloud \
         provider's standard variables), web-identity (a token file named by those variables), container (the ECS or \
         EKS agent) or instance (the instance metadata service). Optional if a key is configured."
    REMOTE_STORAGE_ENDPOINT: String = "remote.storage.endpoint", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Custom object storage endpoint, such as https://minio.example.com:9000."
    REMOTE_STORAGE_REGION: String = "remote.storage.region", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Region of the S3 bucket. Defaults to us-east-1 if remote.storage.endpoint is set."
    REMOTE_STORAGE_PATH_STYLE: bool = "remote.storage.path.style", BOOLEAN, none, AtStart, Live WhereSet, Raftsman;
        "Uses path-style instead of virtual-hosted-style S3 requests. Defaults to true if remote.storage.endpoint is \
         set."
    REMOTE_STORAGE_ACCOUNT: String = "remote.storage.account", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Name of the storage account in Azure."
    REMOTE_STORAGE_ACCESS_KEY_ID: String = "remote.storage.access.key.id",
        PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "S3 access key ID."
    REMOTE_STORAGE_SECRET_KEY: String = "remote.storage.secret.key", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "The secret access key for S3, the JSON key of a service account for GCS, or the account's key for Azure."
    REMOTE_STORAGE_TOKEN: String = "remote.storage.token", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "The session token of a temporary key for S3, or a shared access signature for Azure."
    REMOTE_STORAGE_PROXY: String = "remote.storage.proxy", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "URL of an HTTP proxy for requests to object storage. Variables such as HTTPS_PROXY are not read."
    REMOTE_STORAGE_CA_LOCATION: String = "remote.storage.ca.location", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "PEM file with the CA certificates for verifying the object storage endpoint. Replaces the system's CAs."
    REMOTE_STORAGE_ENCRYPTION: String = "remote.storage.server.side.encryption",
        one_of(&["AES256", "aws:kms", "aws:kms:dsse"]), none, AtStart, Live WhereSet, Raftsman;
        "Server-side encryption that each upload to S3 requests. By default, the bucket's own default applies."
    REMOTE_STORAGE_KMS_KEY_ID: String = "remote.storage.kms.key.id", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "KMS key with which S3 encrypts the uploads. Implies aws:kms."
    RSM_KEY_PREFIX: String = "rsm.config.key.prefix", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for the prefix in remote.storage.url."
    RSM_ROOT: String = "rsm.config.storage.root", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for the directory in remote.storage.url."
    RSM_S3_BUCKET_NAME: String = "rsm.config.storage.s3.bucket.name", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for the S3 bucket in remote.storage.url."
    RSM_S3_REGION: String = "rsm.config.storage.s3.region", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.region."
    RSM_S3_ENDPOINT_URL: String = "rsm.config.storage.s3.endpoint.url", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.endpoint."
    RSM_S3_PATH_STYLE_ACCESS_ENABLED: bool = "rsm.config.storage.s3.path.style.access.enabled",
        BOOLEAN, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.path.style."
    RSM_AWS_ACCESS_KEY_ID: String = "rsm.config.storage.aws.access.key.id",
        PASSWORD, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.access.key.id."
    RSM_AWS_SECRET_ACCESS_KEY: String = "rsm.config.storage.aws.secret.access.key",
        PASSWORD, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.secret.key."
    RSM_GCS_BUCKET_NAME: String = "rsm.config.storage.gcs.bucket.name", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for the GCS bucket in remote.storage.url."
    RSM_GCS_ENDPOINT_URL: String = "rsm.config.storage.gcs.endpoint.url", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.endpoint."
    RSM_GCS_CREDENTIALS_JSON: String = "rsm.config.storage.gcs.credentials.json",
        PASSWORD, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.secret.key."
    RSM_GCS_CREDENTIALS_PATH: String = "rsm.config.storage.gcs.credentials.path",
        TEXT, none, AtStart, Live WhereSet, Kafka;
        "File with the JSON key of a service account for GCS, in place of remote.storage.secret.key."
    RSM_AZURE_CONTAINER_NAME: String = "rsm.config.storage.azure.container.name",
        TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for the Azure container in remote.storage.url."
    RSM_AZURE_ENDPOINT_URL: String = "rsm.config.storage.azure.endpoint.url", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.endpoint."
    RSM_AZURE_ACCOUNT_NAME: String = "rsm.config.storage.azure.account.name", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.account."
    RSM_AZURE_ACCOUNT_KEY: String = "rsm.config.storage.azure.account.key",
        PASSWORD, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.secret.key."
    RSM_AZURE_SAS_TOKEN: String = "rsm.config.storage.azure.sas.token", PASSWORD, none, AtStart, Live WhereSet, Kafka;
        "Aiven plugin alias for remote.storage.token."
    RSM_BACKEND_CLASS: String = "rsm.config.storage.backend.class", TEXT, none, AtStart, Idle WhereSet, Kafka;
        "Storage backend class of Aiven's plugin. Raftsman infers the backend from the bucket setting."
    RSM_ENCRYPTION_ENABLED: bool = "rsm.config.encryption.enabled", BOOLEAN, none, AtStart, Live WhereSet, Kafka;
        "Object encryption in Aiven's plugin. Unsupported: if true, a broker with object storage fails at startup."
}

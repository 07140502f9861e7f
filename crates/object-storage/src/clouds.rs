//! Builds each cloud's store with exactly the credentials that the settings choose. Nothing here
//! makes a request.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey as S3Key, Checksum};
use object_store::azure::{AzureConfigKey as AzureKey, MicrosoftAzureBuilder};
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::prefix::PrefixStore;
use object_store::{BackoffConfig, ObjectStore, RetryConfig};
use raftsman_settings::{Setting, node};

use crate::config::{Cloud, Credentials};
use crate::http::Connector;
use crate::{BucketConfig, InvalidBucket, Lookup};

const GOOGLE_FILE: &str = "GOOGLE_APPLICATION_CREDENTIALS";
const NO_AWS_PROFILES: &str = "AWS_PROFILE is set, but AWS profiles, SSO and credential_process are not supported: set \
                               AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, as `aws configure export-credentials` prints them";

/// Callers repeat what has failed, so a request only outlasts a lost connection or a busy server.
fn retries() -> RetryConfig {
    RetryConfig { backoff: BackoffConfig::default(), max_retries: 2, retry_timeout: Duration::from_secs(10) }
}

#[derive(Clone)]
pub(crate) struct CloudStore {
    pub(crate) objects: Arc<dyn ObjectStore>,
    /// The same S3 store, deleting with DeleteObject. Not every store has DeleteObjects.
    pub(crate) without_bulk_delete: Option<Arc<dyn ObjectStore>>,
    /// The same S3 store, uploading with a checksum header. Object Lock requires it, and some other stores reject it.
    pub(crate) with_checksums: Option<Arc<dyn ObjectStore>>,
    /// Whether an upload has succeeded only with a checksum.
    pub(crate) needs_checksums: Arc<AtomicBool>,
}

/// The store, and the secrets that no message may show.
pub(crate) fn store(
    config: &BucketConfig,
    variables: Lookup<'_>,
    (cloud, name, prefix): (Cloud, &str, &str),
) -> Result<(CloudStore, Vec<String>), InvalidBucket> {
    let secrets = [&config.key_id, &config.secret_key, &config.token].into_iter().flatten().cloned().collect();
    let sources = Sources { config, credentials: config.credentials()?, variables, secrets: RefCell::new(secrets) };
    let (mut without_bulk_delete, mut with_checksums) = (None, None);
    let store: object_store::Result<Box<dyn ObjectStore>> = match cloud {
        Cloud::S3 => {
            let builder = sources.s3(name)?.with_retry(retries()).with_http_connector(Connector::new(config)?);
            without_bulk_delete = Some(builder.clone().with_disable_bulk_delete(true).build().map(boxed));
            with_checksums = Some(builder.clone().with_checksum_algorithm(Checksum::SHA256).build().map(boxed));
            builder.build().map(boxed)
        }
        Cloud::Gcs => {
            // Regional endpoints do not serve batches.
            let builder = sources.gcs(name)?.with_disable_bulk_delete(true);
            builder.with_retry(retries()).with_http_connector(Connector::new(config)?).build().map(boxed)
        }
        Cloud::Azure => {
            sources.azure(name)?.with_retry(retries()).with_http_connector(Connector::new(config)?).build().map(boxed)
        }
    };
    let secrets = sources.secrets.into_inner();
    let rejected =
        |error| InvalidBucket(format!("the settings of {} are unusable: {}", config.url, shown(&error, &secrets)));
    let prefix = object_store::path::Path::parse(prefix).map_err(|error| rejected(error.into()))?;
    let prefixed =
        |store: Box<dyn ObjectStore>| -> Arc<dyn ObjectStore> { Arc::new(PrefixStore::new(store, prefix.clone())) };
    let objects = prefixed(store.map_err(rejected)?);
    let without_bulk_delete = without_bulk_delete.transpose().map_err(rejected)?.map(prefixed);
    let with_checksums = with_checksums.transpose().map_err(rejected)?.map(prefixed);
    Ok((CloudStore { objects, without_bulk_delete, with_checksums, needs_checksums: Arc::default() }, secrets))
}

fn boxed(store: impl ObjectStore) -> Box<dyn ObjectStore> {
    Box::new(store)
}

/// An error with its causes, in one short line. A store's error response may quote the request's keys.
pub(crate) fn shown(error: &object_store::Error, secrets: &[String]) -> String {
    const MAX_CHARS: usize = 600;
    let mut text = error.to_string();
    for cause in std::iter::successors(std::error::Error::source(error), |error| error.source()) {
        let cause = cause.to_string();
        if !text.contains(&cause) {
            text = format!("{text}: {cause}");
        }
    }
    let text = secrets.iter().fold(text, |text, secret| text.replace(secret, "[hidden]"));
    text.chars().map(|c| if c.is_control() { ' ' } else { c }).take(MAX_CHARS).collect()
}

struct Sources<'a> {
    config: &'a BucketConfig,
    credentials: Credentials,
    variables: Lookup<'a>,
    secrets: RefCell<Vec<String>>,
}

impl Sources<'_> {
    fn optional(&self, variable: &str) -> Option<String> {
        let value = (self.variables)(variable).filter(|value| !value.is_empty())?;
        if ["KEY", "KEY_ID", "SECRET", "TOKEN"].iter().any(|end| variable.ends_with(end)) {
            self.secrets.borrow_mut().push(value.clone());
        }
        Some(value)
    }

    fn variable(&self, variable: &str) -> Result<String, InvalidBucket> {
        self.optional(variable).ok_or_else(|| {
            let setting = node::REMOTE_STORAGE_CREDENTIALS;
            InvalidBucket(format!("the variable {variable} is not set: set it, or choose another {setting}"))
        })
    }

    fn setting(&self, value: Option<&String>, setting: Setting<String>) -> Result<String, InvalidBucket> {
        value.cloned().ok_or_else(|| InvalidBucket(format!("{setting} is not set, and {} needs it", self.config.url)))
    }

    fn unsupported(&self, allowed: &str) -> InvalidBucket {
        InvalidBucket(format!("for {}, {} must be {allowed}", self.config.url, node::REMOTE_STORAGE_CREDENTIALS))
    }

    fn s3(&self, name: &str) -> Result<AmazonS3Builder, InvalidBucket> {
        let config = self.config;
        let region = config.region.clone().or_else(|| config.endpoint.as_ref().map(|_| "us-east-1".to_owned()));
        let region = self.setting(region.as_ref(), node::REMOTE_STORAGE_REGION)?;
        // A name with dots does not match Amazon's certificate.
        let is_in_host = !config.path_style.unwrap_or(config.endpoint.is_some() || name.contains('.'));
        let endpoint = config.endpoint.as_ref().map(|endpoint| match is_in_host {
            true => endpoint.replacen("://", &format!("://{name}."), 1),
            false => endpoint.clone(),
        });
        let has = |variable| self.optional(variable).is_some();
        let mut keys = match self.credentials {
            Credentials::Static => vec![
                (S3Key::AccessKeyId, Some(self.setting(config.key_id.as_ref(), node::REMOTE_STORAGE_ACCESS_KEY_ID)?)),
                (
                    S3Key::SecretAccessKey,
                    Some(self.setting(config.secret_key.as_ref(), node::REMOTE_STORAGE_SECRET_KEY)?),
                ),
                (S3Key::Token, config.token.clone()),
            ],
            Credentials::Environment if has("AWS_PROFILE") && !has("AWS_ACCESS_KEY_ID") => {
                return Err(InvalidBucket(NO_AWS_PROFILES.to_owned()));
            }
            Credentials::Environment => vec![
                (S3Key::AccessKeyId, Some(self.variable("AWS_ACCESS_KEY_ID")?)),
                (S3Key::SecretAccessKey, Some(self.variable("AWS_SECRET_ACCESS_KEY")?)),
                (S3Key::Token, self.optional("AWS_SESSION_TOKEN")),
            ],
            Credentials::WebIdentity => vec![
                (S3Key::WebIdentityTokenFile, Some(self.variable("AWS_WEB_IDENTITY_TOKEN_FILE")?)),
                (S3Key::RoleArn, Some(self.variable("AWS_ROLE_ARN")?)),
                (S3Key::RoleSessionName, self.optional("AWS_ROLE_SESSION_NAME")),
                (S3Key::StsEndpoint, self.optional("AWS_ENDPOINT_URL_STS")),
            ],
            Credentials::Container => match self.optional("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI") {
                Some(uri) => vec![(S3Key::ContainerCredentialsRelativeUri, Some(uri))],
                None => vec![
                    (S3Key::ContainerCredentialsFullUri, Some(self.variable("AWS_CONTAINER_CREDENTIALS_FULL_URI")?)),
                    (
                        S3Key::ContainerAuthorizationTokenFile,
                        Some(self.variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")?),
                    ),
                ],
            },
            Credentials::Instance => Vec::new(),
        };
        keys.push((S3Key::Endpoint, endpoint));
        // The library does not export the type of these keys.
        for (key, value) in
            [("aws_server_side_encryption", &config.encryption), ("aws_sse_kms_key_id", &config.kms_key_id)]
        {
            keys.push((
                key.parse().map_err(|error: object_store::Error| InvalidBucket(error.to_string()))?,
                value.clone(),
            ));
        }
        let builder = AmazonS3Builder::new()
            .with_bucket_name(name)
            .with_region(region)
            .with_virtual_hosted_style_request(is_in_host);
        Ok(given(keys).fold(builder, |builder, (key, value)| builder.with_config(key, value)))
    }

    fn gcs(&self, name: &str) -> Result<GoogleCloudStorageBuilder, InvalidBucket> {
        let config = self.config;
        let mut builder = GoogleCloudStorageBuilder::new().with_bucket_name(name);
        if let Some(endpoint) = &config.endpoint {
            builder = builder.with_base_url(endpoint);
        }
        let from_variable =
            (self.credentials == Credentials::Environment).then(|| self.optional(GOOGLE_FILE)).flatten();
        // The library reports a file that cannot be read.
        let file = from_variable.or(config.key_file.clone()).and_then(|path| std::fs::read_to_string(path).ok());
        config.secret_key.as_ref().or(file.as_ref()).map_or(Ok(()), |json| check_google_type(json))?;
        Ok(match (self.credentials, &config.key_file) {
            (Credentials::Static, Some(path)) if config.secret_key.is_none() => builder.with_service_account_path(path),
            (Credentials::Static, _) => builder
                .with_service_account_key(self.setting(config.secret_key.as_ref(), node::REMOTE_STORAGE_SECRET_KEY)?),
            (Credentials::Environment, _) => builder.with_application_credentials(self.variable(GOOGLE_FILE)?),
            (Credentials::Instance, _) => {
                // The library prefers this file to the metadata service, and cannot be told not to.
                let file =
                    self.optional("HOME").map(|home| home + "/.config/gcloud/application_default_credentials.json");
                if let Some(file) = file.filter(|file| std::path::Path::new(file).exists()) {
                    return Err(InvalidBucket(format!(
                        "{file} would be used in place of the instance's credentials: remove it, or name it in \
                         GOOGLE_APPLICATION_CREDENTIALS and set {}=environment",
                        node::REMOTE_STORAGE_CREDENTIALS
                    )));
                }
                builder
            }
            _ => return Err(self.unsupported("static, environment, or instance (also for GKE's workload identity)")),
        })
    }

    fn azure(&self, name: &str) -> Result<MicrosoftAzureBuilder, InvalidBucket> {
        let config = self.config;
        let application = |key, variable| {
            Ok::<_, InvalidBucket>(vec![
                (AzureKey::ClientId, Some(self.variable("AZURE_CLIENT_ID")?)),
                (AzureKey::AuthorityId, Some(self.variable("AZURE_TENANT_ID")?)),
                (AzureKey::AuthorityHost, self.optional("AZURE_AUTHORITY_HOST")),
                (key, Some(self.variable(variable)?)),
            ])
        };
        let (kind, mut keys) = match self.credentials {
            Credentials::Static if config.token.is_some() => {
                ("sas_token", vec![(AzureKey::SasKey, config.token.clone())])
            }
            Credentials::Static => {
                let key = self.setting(config.secret_key.as_ref(), node::REMOTE_STORAGE_SECRET_KEY)?;
                ("access_key", vec![(AzureKey::AccessKey, Some(key))])
            }
            Credentials::Environment => match self.optional("AZURE_STORAGE_KEY") {
                Some(key) => ("access_key", vec![(AzureKey::AccessKey, Some(key))]),
                None => ("client_secret", application(AzureKey::ClientSecret, "AZURE_CLIENT_SECRET")?),
            },
            Credentials::WebIdentity => {
                ("workload_identity", application(AzureKey::FederatedTokenFile, "AZURE_FEDERATED_TOKEN_FILE")?)
            }
            Credentials::Instance => ("managed_identity", vec![(AzureKey::ClientId, self.optional("AZURE_CLIENT_ID"))]),
            Credentials::Container => return Err(self.unsupported("static, environment, web-identity or instance")),
        };
        keys.push((AzureKey::Endpoint, config.endpoint.clone()));
        let account = self.setting(config.account.as_ref(), node::REMOTE_STORAGE_ACCOUNT)?;
        let builder =
            MicrosoftAzureBuilder::new().with_container_name(name).with_account(account).with_credential_type(kind);
        Ok(given(keys).fold(builder, |builder, (key, value)| builder.with_config(key, value)))
    }
}

fn check_google_type(json: &str) -> Result<(), InvalidBucket> {
    match serde_json::from_str::<serde_json::Value>(json).unwrap_or_default()["type"].as_str() {
        None | Some("service_account" | "authorized_user") => Ok(()),
        Some(other) => Err(InvalidBucket(format!(
            "Google credentials of the type {other:.40} are not supported: use the key of a service account, or set \
             {}=instance on GKE or Compute Engine",
            node::REMOTE_STORAGE_CREDENTIALS
        ))),
    }
}

fn given<K>(keys: Vec<(K, Option<String>)>) -> impl Iterator<Item = (K, String)> {
    keys.into_iter().filter_map(|(key, value)| Some((key, value?)))
}

//! Unsupported settings that restrict clients in Kafka. They are rejected, both at startup and as
//! dynamic settings, because ignoring them would silently leave the cluster less secure.

use crate::listener;
use crate::table::node;

/// A setting that restricts what clients may do in Kafka, and would not here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MissingProtection {
    pub name: &'static str,
    /// What would happen if the setting were ignored.
    pub consequence: &'static str,
    /// Values that promise nothing, besides the empty one.
    harmless: &'static [&'static str],
}

impl MissingProtection {
    pub const ALL: &'static [MissingProtection] = &[
        MissingProtection {
            name: node::PRINCIPAL_BUILDER_CLASS.name(),
            consequence: "Java classes are not run, so clients that the class rejects could connect",
            harmless: &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        },
        MissingProtection {
            name: node::SASL_SERVER_CALLBACK_HANDLER_CLASS.name(),
            consequence: "Java classes are not run, so authentication would skip the class's checks",
            harmless: &[
                "org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler",
                "org.apache.kafka.common.security.scram.internals.ScramServerCallbackHandler",
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler",
                "org.apache.kafka.common.security.oauthbearer.secured.OAuthBearerValidatorCallbackHandler",
                "org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler",
            ],
        },
        MissingProtection {
            name: node::CREATE_TOPIC_POLICY_CLASS_NAME.name(),
            consequence: "Java classes are not run, so every topic could be created (use \
                          topic.min.replication.factor and topic.max.partitions instead)",
            harmless: &[],
        },
        MissingProtection {
            name: node::ALTER_CONFIG_POLICY_CLASS_NAME.name(),
            consequence: "Java classes are not run, so every setting could be changed (use ACLs, \
                          topic.min.replication.factor and topic.max.partitions instead)",
            harmless: &[],
        },
        MissingProtection {
            name: node::CLIENT_QUOTA_CALLBACK_CLASS.name(),
            consequence: "Java classes are not run, so only the quotas set with kafka-configs would apply",
            harmless: &[],
        },
    ];

    /// The protection that a setting of nodes or of one listener promises with this value.
    pub fn promised_by(name: &str, value: &str) -> Option<&'static MissingProtection> {
        let general = listener::strip_any(name).unwrap_or(name);
        // Settings of other SASL mechanisms open nothing: nobody can log in with those.
        let general = listener::without_mechanism(general);
        let value = value.trim();
        let found = MissingProtection::ALL.iter().find(|protection| protection.name == general)?;
        let is_harmless = value.is_empty() || found.harmless.iter().any(|known| known.eq_ignore_ascii_case(value));
        (!is_harmless).then_some(found)
    }
}

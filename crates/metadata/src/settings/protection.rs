//! Settings that promise a protection which this version does not give. They are refused, in files
//! and while brokers run, because a cluster that ignored them would be open without anybody knowing.

use super::key::ConfigKey;

/// A setting that restricts what clients may do in Kafka, and would not here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MissingProtection {
    pub name: &'static str,
    /// What would happen if the setting were ignored.
    pub consequence: &'static str,
    /// Values that promise nothing, besides the empty one.
    harmless: &'static [&'static str],
}

const NO_ACLS: &str = "there are no ACLs yet, so everybody who can connect could do everything";

impl MissingProtection {
    pub const ALL: &'static [MissingProtection] = &[
        MissingProtection { name: "authorizer.class.name", consequence: NO_ACLS, harmless: &[] },
        MissingProtection { name: "allow.everyone.if.no.acl.found", consequence: NO_ACLS, harmless: &["true"] },
        MissingProtection { name: "super.users", consequence: NO_ACLS, harmless: &[] },
        MissingProtection {
            name: "ssl.client.auth",
            consequence: "there is no TLS yet, so clients could connect without a certificate",
            harmless: &["none", "requested"],
        },
        MissingProtection {
            name: "principal.builder.class",
            consequence: "Java classes are not run, so clients that it refuses could connect",
            harmless: &["org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder"],
        },
        MissingProtection {
            name: "sasl.server.callback.handler.class",
            consequence: "Java classes are not run, so the passwords of the JAAS settings would count instead",
            harmless: &["org.apache.kafka.common.security.plain.internals.PlainServerCallbackHandler"],
        },
        MissingProtection {
            name: "create.topic.policy.class.name",
            consequence: "Java classes are not run, so every topic could be created",
            harmless: &[],
        },
        MissingProtection {
            name: "alter.config.policy.class.name",
            consequence: "Java classes are not run, so every setting could be changed",
            harmless: &[],
        },
        MissingProtection {
            name: "client.quota.callback.class",
            consequence: "there are no quotas yet, so no client would be throttled",
            harmless: &[],
        },
    ];

    /// The protection that a setting of nodes or of one listener promises with this value.
    pub fn promised_by(name: &str, value: &str) -> Option<&'static MissingProtection> {
        let general = ConfigKey::of_listener(name).map_or(name, |(_, general)| general);
        // Settings of other SASL mechanisms open nothing: nobody can log in with those.
        let general = general.strip_prefix("plain.").unwrap_or(general);
        let value = value.trim();
        let found = MissingProtection::ALL.iter().find(|protection| protection.name == general)?;
        let is_harmless = value.is_empty() || found.harmless.iter().any(|known| known.eq_ignore_ascii_case(value));
        (!is_harmless).then_some(found)
    }
}

//! Keeps a link's secrets out of the metadata log, by encryption or by references to config providers.

use std::collections::BTreeMap;
use std::path::PathBuf;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use raftsman_config::resolve_placeholders;
use raftsman_metadata::{MetadataImage, NoteKind, SourceProperties, features};
use raftsman_net::Redaction;
use raftsman_protocol::messages::alter_link::{AlterLinkRequest, LinkProperty};
use raftsman_protocol::messages::describe_links::LinkNote;
use raftsman_settings::node::{LINK_CREDENTIALS_KEY, SASL_JAAS_CONFIG};
use raftsman_settings::syntax::{Placeholder, jaas};
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce};
use ring::hkdf::{HKDF_SHA256, Salt};
use ring::rand::{SecureRandom, SystemRandom};

use crate::error::SettingsError;
use crate::redaction::hide_values;
use crate::rules::note;

const REFERENCES: &str = SourceProperties::REFERENCES;

/// The only property of an encrypted link: the nonce and the AES-256-GCM ciphertext, in Base64.
const ENCRYPTED_PROPERTY: &str = "raftsman.encrypted";

/// The key is derived without stretching, so the secret has to be long.
const MIN_SECRET_CHARS: usize = 32;

/// The required prefix of referenced environment variables. A reference to any other variable could send a broker's own
/// secrets to the source.
const VARIABLE_PREFIX: &str = "LINK_";

/// The broker settings with which links protect and find their credentials.
#[derive(Clone, Default)]
pub struct CredentialSettings {
    /// `link.config.dir`.
    pub config_dir: Option<PathBuf>,
    /// `link.credentials.key`.
    pub key: Option<String>,
    /// `link.credentials.old.key`.
    pub old_key: Option<String>,
}

impl CredentialSettings {
    /// Encrypts the properties of a `create` or `update` request if they contain secrets. If no key is configured,
    /// returns a warning about the secrets instead.
    pub(crate) fn protect(
        &self,
        image: &MetadataImage,
        request: &mut AlterLinkRequest,
    ) -> Result<Option<LinkNote>, SettingsError> {
        let name = &*request.name;
        let properties: BTreeMap<_, _> =
            request.properties.iter().map(|it| (it.key.to_string(), it.value.to_string())).collect();
        if properties.contains_key(REFERENCES) {
            features::check_link_option(image, "references to config providers")
                .map_err(SettingsError::MetadataVersion)?;
        }
        let secrets = secret_keys(&properties).join(", ");
        if secrets.is_empty() {
            return Ok(None);
        }
        let Some(secret) = &self.key else {
            let message = format!(
                "The credentials in {secrets} are stored unencrypted in this cluster's metadata log. Set \
                 {LINK_CREDENTIALS_KEY} on all brokers, or use a reference that the brokers resolve, such as \
                 ${{env:{VARIABLE_PREFIX}PASSWORD}}. Then run `raftsman link update`."
            );
            return Ok(Some(note(NoteKind::Credentials, "", &message)));
        };
        features::check_link_option(image, LINK_CREDENTIALS_KEY.name()).map_err(SettingsError::MetadataVersion)?;
        if secret.chars().count() < MIN_SECRET_CHARS {
            return Err(SettingsError::ShortKey { min_chars: MIN_SECRET_CHARS });
        }
        // The stored ciphertext is reused, because a new nonce would make an unchanged link look changed.
        let stored = image.links.get(name).and_then(|link| link.settings.properties.0.get(ENCRYPTED_PROPERTY));
        let value = match stored.filter(|stored| decrypt(secret, name, stored).as_ref() == Some(&properties)) {
            Some(stored) => stored.clone(),
            None => encrypt(secret, name, &properties).ok_or(SettingsError::Encryption)?,
        };
        request.properties = vec![LinkProperty { key: ENCRYPTED_PROPERTY.into(), value: value.into() }];
        Ok(None)
    }

    /// Decrypts stored properties, and resolves their references. The returned redaction hides the values in messages.
    /// Blocks on file I/O.
    pub(crate) fn open(
        &self,
        link: &str,
        stored: &SourceProperties,
    ) -> Result<(SourceProperties, Redaction), SettingsError> {
        let mut properties = match stored.0.get(ENCRYPTED_PROPERTY) {
            None => stored.0.clone(),
            Some(text) => {
                let mut secrets = self.key.iter().chain(&self.old_key);
                secrets.find_map(|secret| decrypt(secret, link, text)).ok_or(SettingsError::Decryption)?
            }
        };
        let redaction = properties.remove(REFERENCES).map(|_| self.resolve(&mut properties)).transpose()?;
        let redaction = redaction.unwrap_or_else(|| hide_values(&properties));
        Ok((SourceProperties(properties), redaction))
    }

    fn resolve(&self, properties: &mut BTreeMap<String, String>) -> Result<Redaction, SettingsError> {
        let mut providers = vec![("env", "EnvVar", "allowlist.pattern", format!("{VARIABLE_PREFIX}.*"))];
        if let Some(dir) = self.config_dir.as_ref().filter(|dir| !dir.as_os_str().is_empty()) {
            let dir = std::path::absolute(dir).map_err(|error| SettingsError::ConfigDir(error.into()))?;
            let files = [("file", "File"), ("dir", "Directory"), ("directory", "Directory")];
            providers.extend(files.map(|(name, class)| (name, class, "allowed.paths", dir.display().to_string())));
        }
        let names = Vec::from_iter(providers.iter().map(|(name, ..)| *name)).join(",");
        properties.insert("config.providers".to_owned(), names);
        for (name, class, parameter, allowed) in providers {
            properties.insert(format!("config.providers.{name}.class"), format!("{class}ConfigProvider"));
            properties.insert(format!("config.providers.{name}.param.{parameter}"), allowed);
        }
        let redaction = resolve_placeholders(properties)
            .map_err(|why| SettingsError::UnresolvedReference { why, prefix: VARIABLE_PREFIX })?;
        properties.retain(|key, _| !key.starts_with("config.providers"));
        Ok(redaction)
    }
}

/// The properties that contain a secret, and not only a reference to one.
fn secret_keys(properties: &BTreeMap<String, String>) -> Vec<&str> {
    let is_reference = |value: &str| {
        properties.contains_key(REFERENCES) && Placeholder::find(value).is_some_and(|it| it.range == (0..value.len()))
    };
    let is_secret = |key: &str, value: &str| {
        let key = key.to_ascii_lowercase();
        let is_sensitive = ["password", "secret", "passphrase", "keystore.key"].iter().any(|it| key.ends_with(it));
        is_sensitive && !value.is_empty() && !is_reference(value)
    };
    let has_secret = |key: &str, value: &str| match jaas::parse(value) {
        _ if key != SASL_JAAS_CONFIG.name() || is_reference(value) => is_secret(key, value),
        Ok(modules) => modules.iter().flat_map(|it| &it.options).any(|(key, value)| is_secret(key, value)),
        Err(_) => true,
    };
    properties.iter().filter(|(key, value)| has_secret(key, value)).map(|(key, _)| key.as_str()).collect()
}

fn derive_key(secret: &str) -> Option<LessSafeKey> {
    let material = Salt::new(HKDF_SHA256, ENCRYPTED_PROPERTY.as_bytes()).extract(secret.as_bytes());
    Some(LessSafeKey::new(material.expand(&[], &AES_256_GCM).ok()?.into()))
}

/// The link's name is authenticated as associated data, so that another link cannot use the ciphertext.
fn encrypt(secret: &str, link: &str, properties: &BTreeMap<String, String>) -> Option<String> {
    let (mut nonce, mut bytes) = ([0; NONCE_LEN], serde_json::to_vec(properties).ok()?);
    SystemRandom::new().fill(&mut nonce).ok()?;
    derive_key(secret)?
        .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::from(link), &mut bytes)
        .ok()?;
    Some(BASE64_STANDARD.encode([&nonce[..], &bytes].concat()))
}

fn decrypt(secret: &str, link: &str, text: &str) -> Option<BTreeMap<String, String>> {
    let mut bytes = BASE64_STANDARD.decode(text).ok()?;
    let (nonce, ciphertext) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
    let nonce = Nonce::assume_unique_for_key(*nonce);
    serde_json::from_slice(derive_key(secret)?.open_in_place(nonce, Aad::from(link), ciphertext).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn properties(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
        pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
    }

    #[test]
    fn only_the_same_key_and_link_decrypt() {
        let clear = properties(&[("ssl.keystore.key", "private")]);
        let text = encrypt("first", "east", &clear).unwrap();
        assert_ne!(encrypt("first", "east", &clear).unwrap(), text);
        let open = |key: &str, old_key: &str, link: &str, text: &str| {
            let settings =
                CredentialSettings { config_dir: None, key: Some(key.into()), old_key: Some(old_key.into()) };
            settings
                .open(link, &SourceProperties(properties(&[(ENCRYPTED_PROPERTY, text)])))
                .map(|(opened, _)| opened.0)
        };
        assert_eq!(open("first", "other", "east", &text).unwrap(), clear);
        assert_eq!(open("second", "first", "east", &text).unwrap(), clear);
        for (key, link, text) in [("second", "east", &*text), ("first", "west", &text), ("first", "east", &text[4..])] {
            assert!(open(key, "other", link, text).unwrap_err().to_string().contains("link.credentials.key"));
        }
    }

    #[test]
    fn a_secret_is_a_sensitive_value_that_is_not_wholly_a_reference() {
        for (key, value, is_secret) in [
            ("sasl.jaas.config", "PlainLoginModule required username=\"a\" password=\"b\";", true),
            ("sasl.jaas.config", "OAuthBearerLoginModule required clientId=\"a\" clientSecret=\"b\";", true),
            ("sasl.jaas.config", "PlainLoginModule required username=\"a\" password=\"${env:LINK_B}\";", false),
            ("sasl.jaas.config", "PlainLoginModule required username=\"${env:LINK_A}\" password=\"b\";", true),
            ("sasl.jaas.config", "${dir:/links:jaas}", false),
            ("sasl.oauthbearer.client.credentials.client.secret", "b", true),
            ("ssl.keystore.key", "private", true),
            ("ssl.key.password", "half${env:LINK_B}", true),
            ("ssl.truststore.certificates", "public", false),
        ] {
            let properties = properties(&[(key, value), (REFERENCES, "true")]);
            assert_eq!(!secret_keys(&properties).is_empty(), is_secret, "{key}={value}");
        }
    }

    #[test]
    fn references_reach_only_what_is_meant_for_links() {
        let root = tempfile::tempdir().unwrap();
        let allowed = root.path().join("links");
        std::fs::create_dir(&allowed).unwrap();
        for dir in [root.path(), &allowed] {
            std::fs::write(dir.join("secret"), "password=b\n").unwrap();
        }
        let open = |reference: &str, config_dir: Option<&PathBuf>| {
            let value = reference.replace("ROOT", &root.path().display().to_string());
            let stored = SourceProperties(properties(&[("ssl.key.password", &value), (REFERENCES, "true")]));
            CredentialSettings { config_dir: config_dir.cloned(), ..Default::default() }.open("east", &stored)
        };
        let inside = "${file:ROOT/links/secret:password}";
        assert_eq!(open(inside, Some(&allowed)).unwrap().0.0, properties(&[("ssl.key.password", "b")]));
        assert!(open(inside, None).is_err());
        for outside in ["${file:ROOT/secret:password}", "${dir:ROOT/links/..:secret}", "${env:PATH}"] {
            assert!(open(outside, Some(&allowed)).unwrap_err().to_string().contains("does not allow"), "{outside}");
        }
    }
}

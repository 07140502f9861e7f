use raftsman_client::Login;
use raftsman_config::client_login;

use super::properties::Properties;
use crate::failure::Failure;

/// The login that a client's `sasl.*` properties describe.
pub(super) fn login(properties: &Properties) -> Result<Login, Failure> {
    client_login(|key| properties.get(key).map(str::to_owned)).map_err(Failure::Usage)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_properties_of_the_mechanism_count_as_used() {
        let properties = Properties::of(&[
            ("sasl.mechanism", "scram-sha-512"),
            ("sasl.jaas.config", "ScramLoginModule required username=\"al ice\" password = \"a\\\"b;\";"),
            ("sasl.oauthbearer.scope", "kafka"),
        ]);
        assert_eq!(login(&properties).unwrap().user_name().as_deref(), Some("al ice"));
        assert_eq!(properties.unused(), ["sasl.oauthbearer.scope"]);
    }
}

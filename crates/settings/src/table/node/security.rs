use crate::table::*;

settings! {
    OfNode:
    AUTHORIZER_CLASS_NAME: String = "authorizer.class.name", TEXT, "", AtStart, Live, Kafka;
        "Set to org.apache.kafka.metadata.authorizer.StandardAuthorizer to enable authorization with ACLs."
    SUPER_USERS: String = "super.users", TEXT, none, AtStart, Live WhereSet, Kafka;
        "Semicolon-separated principals that bypass ACLs."
    ALLOW_EVERYONE_IF_NO_ACL_FOUND: bool = "allow.everyone.if.no.acl.found",
        BOOLEAN, "false", AtStart, Live WhereSet, Kafka;
        "Whether all principals may access a resource that has no ACLs."
    AUTHORIZER_LOG_ONLY: bool = "authorizer.log.only", BOOLEAN, "false", AtStart, Live WhereSet, Raftsman;
        "Logs authorization denials without enforcing them. Use it while securing a running cluster."
    PRINCIPAL_BUILDER_CLASS: String = "principal.builder.class",
        CLASS, "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", NotYet, Idle, Kafka;
        "Class that derives the principal of a connection."
    CONNECTION_FAILED_AUTHENTICATION_DELAY_MS: i32 = "connection.failed.authentication.delay.ms",
        int(0), "100", AtStart, Live, Kafka;
        "How long a connection stays open after a failed authentication."
    CONNECTIONS_MAX_REAUTH_MS: i64 = "connections.max.reauth.ms", LONG, "0", AtStart, Live, Kafka;
        "Maximum SASL session lifetime before a client must re-authenticate; 0 for no limit."
    SECURITY_PROVIDERS: String = "security.providers", TEXT, none, AtStart, Idle, Kafka;
        "Java security provider classes. With TLS, any value fails at startup."
    INITIAL_SCRAM_USERS: String = "initial.scram.users", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "SCRAM users that controllers create in a new cluster, such as `SCRAM-SHA-512=[name=admin,password=secret]`."
    DELEGATION_TOKEN_SECRET_KEY: String = "delegation.token.secret.key", PASSWORD, none, AtStart, Live, Kafka;
        "Signing key for delegation tokens; identical on all nodes. Without it, delegation tokens are disabled."
    DELEGATION_TOKEN_MASTER_KEY: String = "delegation.token.master.key", PASSWORD, none, AtStart, Live WhereSet, Kafka;
        "Legacy alias for `delegation.token.secret.key`."
    DELEGATION_TOKEN_MAX_LIFETIME_MS: i64 = "delegation.token.max.lifetime.ms",
        long(1), "604800000", AtStart, Live, Kafka;
        "Maximum lifetime of a delegation token, including renewals."
    DELEGATION_TOKEN_EXPIRY_TIME_MS: i64 = "delegation.token.expiry.time.ms", long(1), "86400000", AtStart, Live, Kafka;
        "How long a delegation token is valid before it has to be renewed."
    DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS: i64 = "delegation.token.expiry.check.interval.ms",
        long(1), "3600000", AtStart, Live, Kafka;
        "Interval between checks for expired delegation tokens."
    PREVIOUS_SECURITY_PROTOCOL_MAP: String = "previous.security.protocol.map",
        TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Additional protocols that listeners accept while a running cluster is being secured, as NAME:PLAINTEXT or \
         NAME:SASL_PLAINTEXT. Not in Kafka."
    PREVIOUS_SECURITY_PROTOCOL_DIAL_ENABLE: bool = "previous.security.protocol.dial.enable",
        BOOLEAN, "false", AtStart, Live WhereSet, Raftsman;
        "Whether this node connects to others with the protocols of previous.security.protocol.map. Not in Kafka."
    FIXED_PRINCIPAL: String = "fixed.principal", TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Principal that replaces User:ANONYMOUS on a listener. Valid only as listener.name.NAME.fixed.principal. Not \
         in Kafka."
    SSL_CLIENT_AUTH: String = "ssl.client.auth",
        one_of(&["required", "requested", "none"]), "none", NotYet, Live, Kafka;
        "Whether clients must present a certificate (mTLS). A SASL_SSL listener uses only \
         listener.name.NAME.ssl.client.auth."
    SSL_PROTOCOL: String = "ssl.protocol", TEXT, "TLSv1.3", NotYet, Live, Kafka;
        "Must be TLSv1.3, TLSv1.2, TLS or SSL, but has no other effect. Use ssl.enabled.protocols to select TLS \
         versions."
    SSL_ENABLED_PROTOCOLS: List = "ssl.enabled.protocols", LIST, "TLSv1.2,TLSv1.3", NotYet, Live, Kafka;
        "Enabled TLS versions."
    SSL_CIPHER_SUITES: List = "ssl.cipher.suites", LIST, "", NotYet, Live, Kafka;
        "Enabled TLS cipher suites. Defaults to all supported suites."
    SSL_KEYSTORE_LOCATION: String = "ssl.keystore.location", TEXT, none, Running, Live, Kafka;
        "Keystore file with the node's private key and certificate."
    SSL_KEYSTORE_PASSWORD: String = "ssl.keystore.password", PASSWORD, none, Running, Live, Kafka;
        "Keystore password."
    SSL_KEYSTORE_TYPE: String = "ssl.keystore.type", TEXT, "JKS", Running, Live, Kafka;
        "Keystore format: JKS, PKCS12 or PEM."
    SSL_KEYSTORE_KEY: String = "ssl.keystore.key", PASSWORD, none, Running, Live, Kafka;
        "The node's private key, as inline PEM."
    SSL_KEYSTORE_CERTIFICATE_CHAIN: String = "ssl.keystore.certificate.chain", PASSWORD, none, Running, Live, Kafka;
        "The node's certificate chain, as inline PEM."
    SSL_KEY_PASSWORD: String = "ssl.key.password", PASSWORD, none, Running, Live, Kafka;
        "Password of the node's private key."
    SSL_TRUSTSTORE_LOCATION: String = "ssl.truststore.location", TEXT, none, Running, Live, Kafka;
        "Truststore file with the trusted CA certificates."
    SSL_TRUSTSTORE_PASSWORD: String = "ssl.truststore.password", PASSWORD, none, Running, Live, Kafka;
        "Truststore password."
    SSL_TRUSTSTORE_TYPE: String = "ssl.truststore.type", TEXT, "JKS", Running, Live, Kafka;
        "Truststore format: JKS, PKCS12 or PEM."
    SSL_TRUSTSTORE_CERTIFICATES: String = "ssl.truststore.certificates", PASSWORD, none, Running, Live, Kafka;
        "Trusted CA certificates, as inline PEM."
    SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: String = "ssl.endpoint.identification.algorithm",
        TEXT, "https", NotYet, Live, Kafka;
        "Hostname verification for the node's outgoing TLS connections. Empty disables it."
    SSL_PRINCIPAL_MAPPING_RULES: String = "ssl.principal.mapping.rules", TEXT, "DEFAULT", AtStart, Live, Kafka;
        "Rules that map a client certificate's distinguished name to a principal."
    SSL_ALLOW_DN_CHANGES: bool = "ssl.allow.dn.changes", BOOLEAN, "false", AtStart, Live, Kafka;
        "Allows certificate rotation to change the distinguished name."
    SSL_ALLOW_SAN_CHANGES: bool = "ssl.allow.san.changes", BOOLEAN, "false", AtStart, Live, Kafka;
        "Allows certificate rotation to remove subject alternative names."
    SSL_KEYMANAGER_ALGORITHM: String = "ssl.keymanager.algorithm", TEXT, "SunX509", NotYet, Idle, Kafka;
        "Java's key manager algorithm. With TLS, a value other than Java's built-in ones fails at startup."
    SSL_TRUSTMANAGER_ALGORITHM: String = "ssl.trustmanager.algorithm", TEXT, "PKIX", NotYet, Idle, Kafka;
        "Java's trust manager algorithm. With TLS, a value other than Java's built-in ones fails at startup."
    SSL_SECURE_RANDOM_IMPLEMENTATION: String = "ssl.secure.random.implementation", TEXT, none, NotYet, Idle, Kafka;
        "Java's source of random numbers for TLS."
    SSL_PROVIDER: String = "ssl.provider", TEXT, none, NotYet, Idle, Kafka;
        "Java's TLS provider. With TLS, a value other than SunJSSE fails at startup."
    SSL_ENGINE_FACTORY_CLASS: String = "ssl.engine.factory.class", CLASS, none, NotYet, Idle, Kafka;
        "Java's TLS engine factory. With TLS, a class other than Kafka's DefaultSslEngineFactory fails at startup."
    SASL_ENABLED_MECHANISMS: List = "sasl.enabled.mechanisms", LIST, "GSSAPI", NotYet, Live, Kafka;
        "SASL mechanisms enabled for authentication."
    SASL_MECHANISM_INTER_BROKER_PROTOCOL: String = "sasl.mechanism.inter.broker.protocol",
        TEXT, "GSSAPI", NotYet, Live, Kafka;
        "SASL mechanism between brokers."
    SASL_MECHANISM_CONTROLLER_PROTOCOL: String = "sasl.mechanism.controller.protocol",
        TEXT, "GSSAPI", AtStart, Live, Kafka;
        "SASL mechanism between brokers and controllers."
    SASL_JAAS_CONFIG: String = "sasl.jaas.config", PASSWORD, none, NotYet, Live, Kafka;
        "JAAS login module configuration for a SASL mechanism."
    SASL_SERVER_CALLBACK_HANDLER_CLASS: String = "sasl.server.callback.handler.class",
        CLASS, none, AtStart, Live, Kafka;
        "Class that verifies client credentials; only Kafka's built-in classes are supported."
    SASL_CLIENT_CALLBACK_HANDLER_CLASS: String = "sasl.client.callback.handler.class",
        CLASS, none, AtStart, Live, Kafka;
        "Class that supplies the node's SASL credentials; only Kafka's built-in classes are supported."
    SASL_LOGIN_CALLBACK_HANDLER_CLASS: String = "sasl.login.callback.handler.class", CLASS, none, AtStart, Live, Kafka;
        "SASL login callback handler; only Kafka's built-in classes are supported."
    SASL_LOGIN_CLASS: String = "sasl.login.class", CLASS, none, AtStart, Live, Kafka;
        "SASL login class; only Kafka's built-in classes are supported."
    SASL_SERVER_MAX_RECEIVE_SIZE: i32 = "sasl.server.max.receive.size", INT, "524288", AtStart, Live, Kafka;
        "Maximum request size before authentication. Without OAUTHBEARER, the effective default is 32 KiB."
    SASL_KERBEROS_SERVICE_NAME: String = "sasl.kerberos.service.name", TEXT, none, NotYet, Idle, Kafka;
        "Kerberos service name of the brokers."
    SASL_KERBEROS_KINIT_CMD: String = "sasl.kerberos.kinit.cmd", TEXT, "/usr/bin/kinit", NotYet, Idle, Kafka;
        "Path of Kerberos' kinit."
    SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES: List = "sasl.kerberos.principal.to.local.rules",
        LIST, "DEFAULT", NotYet, Idle, Kafka;
        "Rules that map a Kerberos principal to a user name."
    SASL_KERBEROS_MIN_TIME_BEFORE_RELOGIN: i64 = "sasl.kerberos.min.time.before.relogin",
        LONG, "60000", NotYet, Idle, Kafka;
        "Minimum interval between Kerberos logins."
    SASL_KERBEROS_TICKET_RENEW_JITTER: f64 = "sasl.kerberos.ticket.renew.jitter", DOUBLE, "0.05", NotYet, Idle, Kafka;
        "Jitter added to the time until a Kerberos ticket is renewed."
    SASL_KERBEROS_TICKET_RENEW_WINDOW_FACTOR: f64 = "sasl.kerberos.ticket.renew.window.factor",
        DOUBLE, "0.8", NotYet, Idle, Kafka;
        "Fraction of a Kerberos ticket's lifetime after which it is renewed."
    SASL_LOGIN_CONNECT_TIMEOUT_MS: i32 = "sasl.login.connect.timeout.ms", INT, none, AtStart, Live, Kafka;
        "Connect timeout for the OAuth provider."
    SASL_LOGIN_READ_TIMEOUT_MS: i32 = "sasl.login.read.timeout.ms", INT, none, AtStart, Live, Kafka;
        "Read timeout for the OAuth provider."
    SASL_LOGIN_RETRY_BACKOFF_MS: i64 = "sasl.login.retry.backoff.ms", LONG, "100", AtStart, Live, Kafka;
        "Initial backoff after a failed OAuth token request."
    SASL_LOGIN_RETRY_BACKOFF_MAX_MS: i64 = "sasl.login.retry.backoff.max.ms", LONG, "10000", AtStart, Live, Kafka;
        "How long a node retries its OAuth token request at startup."
    SASL_LOGIN_REFRESH_WINDOW_FACTOR: f64 = "sasl.login.refresh.window.factor", DOUBLE, "0.8", NotYet, Idle, Kafka;
        "Fraction of an OAuth token's lifetime after which it is renewed."
    SASL_LOGIN_REFRESH_WINDOW_JITTER: f64 = "sasl.login.refresh.window.jitter", DOUBLE, "0.05", NotYet, Idle, Kafka;
        "Jitter added to the time until an OAuth token is renewed."
    SASL_LOGIN_REFRESH_MIN_PERIOD_SECONDS: i16 = "sasl.login.refresh.min.period.seconds",
        SHORT, "60", NotYet, Idle, Kafka;
        "Minimum interval between OAuth token refreshes."
    SASL_LOGIN_REFRESH_BUFFER_SECONDS: i16 = "sasl.login.refresh.buffer.seconds", SHORT, "300", NotYet, Idle, Kafka;
        "Minimum remaining lifetime of an OAuth token when it is refreshed."
    SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL: String = "sasl.oauthbearer.token.endpoint.url",
        TEXT, none, AtStart, Live, Kafka;
        "OAuth or OIDC token endpoint from which the node requests its own token."
    SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID: String = "sasl.oauthbearer.client.credentials.client.id",
        TEXT, none, AtStart, Live, Kafka;
        "The node's OAuth client ID."
    SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET: String = "sasl.oauthbearer.client.credentials.client.secret",
        PASSWORD, none, AtStart, Live, Kafka;
        "The node's OAuth client secret."
    SASL_OAUTHBEARER_SCOPE: String = "sasl.oauthbearer.scope", TEXT, none, AtStart, Live, Kafka;
        "Scope of the node's OAuth token request."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_URL: String = "sasl.oauthbearer.jwks.endpoint.url", TEXT, none, AtStart, Live, Kafka;
        "URL of the OAuth or OIDC provider's JWKS, the keys that verify client tokens."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS: i64 = "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        LONG, "3600000", AtStart, Live, Kafka;
        "Refresh interval of the OAuth provider's JWKS."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS: i64 = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        LONG, "100", AtStart, Live, Kafka;
        "Initial backoff after a failed JWKS request."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS: i64 = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        LONG, "10000", AtStart, Live, Kafka;
        "How long a node retries its JWKS request at startup."
    SASL_OAUTHBEARER_EXPECTED_AUDIENCE: List = "sasl.oauthbearer.expected.audience", LIST, "", AtStart, Live, Kafka;
        "Accepted audiences; an OAuth token must contain at least one."
    SASL_OAUTHBEARER_EXPECTED_ISSUER: String = "sasl.oauthbearer.expected.issuer", TEXT, none, AtStart, Live, Kafka;
        "Required issuer of OAuth tokens."
    SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE: bool = "sasl.oauthbearer.allow.unverified.audience",
        BOOLEAN, "false", AtStart, Live, Kafka;
        "Accepts OAuth tokens for any audience if sasl.oauthbearer.expected.audience is not set."
    SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER: bool = "sasl.oauthbearer.allow.unverified.issuer",
        BOOLEAN, "false", AtStart, Live, Kafka;
        "Accepts OAuth tokens of any issuer if sasl.oauthbearer.expected.issuer is not set."
    SASL_OAUTHBEARER_HEADER_URLENCODE: bool = "sasl.oauthbearer.header.urlencode",
        BOOLEAN, "false", AtStart, Live, Kafka;
        "URL-encodes the node's client ID and secret for the OAuth provider."
    SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS: i32 = "sasl.oauthbearer.clock.skew.seconds", INT, "30", AtStart, Live, Kafka;
        "Clock skew allowed when validating OAuth tokens."
    SASL_OAUTHBEARER_SCOPE_CLAIM_NAME: String = "sasl.oauthbearer.scope.claim.name",
        TEXT, "scope", AtStart, Idle, Kafka;
        "Claim of an OAuth token that holds its scope."
    SASL_OAUTHBEARER_SUB_CLAIM_NAME: String = "sasl.oauthbearer.sub.claim.name", TEXT, "sub", AtStart, Live, Kafka;
        "Claim of an OAuth token that holds the user's name."
    SASL_OAUTHBEARER_GROUPS_CLAIM_NAME: String = "sasl.oauthbearer.groups.claim.name",
        TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Claim of an OAuth token that lists the user's groups, for ACLs of the form Group:NAME. Either a name, or a \
         path such as $.realm_access.roles. If a token lacks the claim, the DENY of every group applies."
    SASL_OAUTHBEARER_GROUPS_CLAIM_DELIMITER: String = "sasl.oauthbearer.groups.claim.delimiter",
        TEXT, none, AtStart, Live WhereSet, Raftsman;
        "Text that separates the groups within a string of the claim, such as a comma, or the word space for a blank."
    SASL_OAUTHBEARER_HTTP_ENABLE: bool = "sasl.oauthbearer.http.enable", BOOLEAN, "true", AtStart, Live, Raftsman;
        "Whether the schema registry, the REST proxy and the console's API accept a listener's OAuth tokens."
    SASL_OAUTHBEARER_PROXY_URL: String = "sasl.oauthbearer.proxy.url", PASSWORD, none, AtStart, Live WhereSet, Raftsman;
        "Outbound proxy for the node's requests to identity providers, including those of the console. The URL may \
         have a user and a password."
    SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS: String = "sasl.oauthbearer.jwt.retriever.class",
        CLASS, "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", AtStart, Live, Kafka;
        "Class that retrieves the node's OAuth token; only Kafka's client credentials and file retrievers are \
         supported."
    SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS: String = "sasl.oauthbearer.jwt.validator.class",
        CLASS, "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", AtStart, Live, Kafka;
        "Class that validates OAuth tokens; only Kafka's built-in classes are supported."
    SASL_OAUTHBEARER_ASSERTION_ALGORITHM: String = "sasl.oauthbearer.assertion.algorithm",
        any_case(&["ES256", "RS256"]), "RS256", AtStart, Idle, Kafka;
        "Signing algorithm of the node's OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_FILE: String = "sasl.oauthbearer.assertion.private.key.file",
        TEXT, none, AtStart, Idle, Kafka;
        "Private key file for signing the OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_PASSPHRASE: String = "sasl.oauthbearer.assertion.private.key.passphrase",
        PASSWORD, none, AtStart, Idle, Kafka;
        "Passphrase of the OAuth assertion's signing key."
    SASL_OAUTHBEARER_ASSERTION_FILE: String = "sasl.oauthbearer.assertion.file", TEXT, none, AtStart, Idle, Kafka;
        "File with a pre-signed OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_TEMPLATE_FILE: String = "sasl.oauthbearer.assertion.template.file",
        TEXT, none, AtStart, Idle, Kafka;
        "File with additional headers and claims for the OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_AUD: String = "sasl.oauthbearer.assertion.claim.aud",
        TEXT, none, AtStart, Idle, Kafka;
        "Audience claim of the OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_ISS: String = "sasl.oauthbearer.assertion.claim.iss",
        TEXT, none, AtStart, Idle, Kafka;
        "Issuer claim of the OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_SUB: String = "sasl.oauthbearer.assertion.claim.sub",
        TEXT, none, AtStart, Idle, Kafka;
        "Subject claim of the OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_EXP_SECONDS: i32 = "sasl.oauthbearer.assertion.claim.exp.seconds",
        int_to(0, 86_400), "300", AtStart, Idle, Kafka;
        "Lifetime of the OAuth assertion."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_NBF_SECONDS: i32 = "sasl.oauthbearer.assertion.claim.nbf.seconds",
        int_to(0, 3600), "60", AtStart, Idle, Kafka;
        "Seconds by which the not-before claim of the OAuth assertion is backdated."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_JTI_INCLUDE: bool = "sasl.oauthbearer.assertion.claim.jti.include",
        BOOLEAN, "false", AtStart, Idle, Kafka;
        "Adds a unique ID to each OAuth assertion."
}

use crate::table::*;

settings! {
    OfNode:
    AUTHORIZER_CLASS_NAME: String = "authorizer.class.name", TEXT, "", AtStart, Live;
        "With org.apache.kafka.metadata.authorizer.StandardAuthorizer, ACLs decide who may do what."
    SUPER_USERS: String = "super.users", TEXT, none, AtStart, Live WhereSet;
        "Principals that may do everything, with ; between them."
    ALLOW_EVERYONE_IF_NO_ACL_FOUND: bool = "allow.everyone.if.no.acl.found", BOOLEAN, "false", AtStart, Live WhereSet;
        "Whether everybody may use a resource that has no ACL at all."
    AUTHORIZER_LOG_ONLY: bool = "authorizer.log.only", BOOLEAN, "false", AtStart, Live WhereSet;
        "Whether the authorizer only logs what it would refuse. For closing a running cluster."
    PRINCIPAL_BUILDER_CLASS: String = "principal.builder.class",
        CLASS, "org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", NotYet, Idle;
        "Class that names who is at the other end of a connection."
    CONNECTION_FAILED_AUTHENTICATION_DELAY_MS: i32 = "connection.failed.authentication.delay.ms",
        int(0), "100", AtStart, Live;
        "How long a connection stays open after a failed authentication."
    CONNECTIONS_MAX_REAUTH_MS: i64 = "connections.max.reauth.ms", LONG, "0", AtStart, Live;
        "How long a client may go on before it has to authenticate again; 0 for ever."
    SECURITY_PROVIDERS: String = "security.providers", TEXT, none, AtStart, Idle;
        "Classes that provide security algorithms."
    INITIAL_SCRAM_USERS: String = "initial.scram.users", PASSWORD, none, AtStart, Live WhereSet;
        "Users that controllers give a new cluster, such as `SCRAM-SHA-512=[name=admin,password=secret]`."
    DELEGATION_TOKEN_SECRET_KEY: String = "delegation.token.secret.key", PASSWORD, none, AtStart, Live;
        "Key that delegation tokens are signed with, the same on all nodes. There are none without it."
    DELEGATION_TOKEN_MASTER_KEY: String = "delegation.token.master.key", PASSWORD, none, AtStart, Live WhereSet;
        "The older name of `delegation.token.secret.key`."
    DELEGATION_TOKEN_MAX_LIFETIME_MS: i64 = "delegation.token.max.lifetime.ms", long(1), "604800000", AtStart, Live;
        "Longest life of a delegation token, renewed or not."
    DELEGATION_TOKEN_EXPIRY_TIME_MS: i64 = "delegation.token.expiry.time.ms", long(1), "86400000", AtStart, Live;
        "How long a delegation token is valid before it has to be renewed."
    DELEGATION_TOKEN_EXPIRY_CHECK_INTERVAL_MS: i64 = "delegation.token.expiry.check.interval.ms",
        long(1), "3600000", AtStart, Live;
        "Time between two searches for expired delegation tokens."
    PREVIOUS_SECURITY_PROTOCOL_MAP: String = "previous.security.protocol.map", TEXT, none, AtStart, Live WhereSet;
        "Protocols that listeners accept beside their own while a running cluster is being closed, as NAME:PLAINTEXT \
         or NAME:SASL_PLAINTEXT. Not in Kafka."
    PREVIOUS_SECURITY_PROTOCOL_DIAL_ENABLE: bool = "previous.security.protocol.dial.enable",
        BOOLEAN, "false", AtStart, Live WhereSet;
        "Whether this node connects to others with the protocols of previous.security.protocol.map. Not in Kafka."
    FIXED_PRINCIPAL: String = "fixed.principal", TEXT, none, AtStart, Live WhereSet;
        "Only as listener.name.NAME.fixed.principal: the principal of that listener's clients that would be \
         User:ANONYMOUS. Not in Kafka."
    SSL_CLIENT_AUTH: String = "ssl.client.auth", one_of(&["required", "requested", "none"]), "none", NotYet, Live;
        "Whether clients have to show a certificate: required, requested or none. A listener with SASL_SSL takes \
         only listener.name.NAME.ssl.client.auth."
    SSL_PROTOCOL: String = "ssl.protocol", TEXT, "TLSv1.3", NotYet, Live;
        "TLS version that is tried first."
    SSL_ENABLED_PROTOCOLS: List = "ssl.enabled.protocols", LIST, "TLSv1.2,TLSv1.3", NotYet, Live;
        "TLS versions that are allowed."
    SSL_CIPHER_SUITES: List = "ssl.cipher.suites", LIST, "", NotYet, Live;
        "Cipher suites that are allowed; all of the library's unless set."
    SSL_KEYSTORE_LOCATION: String = "ssl.keystore.location", TEXT, none, Running, Live;
        "File with the node's key and certificate."
    SSL_KEYSTORE_PASSWORD: String = "ssl.keystore.password", PASSWORD, none, Running, Live;
        "Password of the file with the node's key."
    SSL_KEYSTORE_TYPE: String = "ssl.keystore.type", TEXT, "JKS", Running, Live;
        "Format of the file with the node's key."
    SSL_KEYSTORE_KEY: String = "ssl.keystore.key", PASSWORD, none, Running, Live;
        "The node's private key itself, in PEM."
    SSL_KEYSTORE_CERTIFICATE_CHAIN: String = "ssl.keystore.certificate.chain", PASSWORD, none, Running, Live;
        "The node's certificate and those that vouch for it, in PEM."
    SSL_KEY_PASSWORD: String = "ssl.key.password", PASSWORD, none, Running, Live;
        "Password of the node's private key."
    SSL_TRUSTSTORE_LOCATION: String = "ssl.truststore.location", TEXT, none, Running, Live;
        "File with the certificates that are trusted."
    SSL_TRUSTSTORE_PASSWORD: String = "ssl.truststore.password", PASSWORD, none, Running, Live;
        "Password of the file with trusted certificates."
    SSL_TRUSTSTORE_TYPE: String = "ssl.truststore.type", TEXT, "JKS", Running, Live;
        "Format of the file with trusted certificates."
    SSL_TRUSTSTORE_CERTIFICATES: String = "ssl.truststore.certificates", PASSWORD, none, Running, Live;
        "The trusted certificates themselves, in PEM."
    SSL_ENDPOINT_IDENTIFICATION_ALGORITHM: String = "ssl.endpoint.identification.algorithm",
        TEXT, "https", NotYet, Live;
        "How a node checks that a certificate belongs to the host it connects to; empty for not at all."
    SSL_PRINCIPAL_MAPPING_RULES: String = "ssl.principal.mapping.rules", TEXT, "DEFAULT", AtStart, Live;
        "Rules that make a user's name of a certificate's subject."
    SSL_ALLOW_DN_CHANGES: bool = "ssl.allow.dn.changes", BOOLEAN, "false", AtStart, Live;
        "Lets a new certificate have another subject than the one it replaces."
    SSL_ALLOW_SAN_CHANGES: bool = "ssl.allow.san.changes", BOOLEAN, "false", AtStart, Live;
        "Lets a new certificate have other host names than the one it replaces."
    SSL_KEYMANAGER_ALGORITHM: String = "ssl.keymanager.algorithm", TEXT, "SunX509", NotYet, Idle;
        "Java's algorithm for choosing the node's key."
    SSL_TRUSTMANAGER_ALGORITHM: String = "ssl.trustmanager.algorithm", TEXT, "PKIX", NotYet, Idle;
        "Java's algorithm for checking certificates."
    SSL_SECURE_RANDOM_IMPLEMENTATION: String = "ssl.secure.random.implementation", TEXT, none, NotYet, Idle;
        "Java's source of random numbers for TLS."
    SSL_PROVIDER: String = "ssl.provider", TEXT, none, NotYet, Idle;
        "Java's provider of TLS."
    SSL_ENGINE_FACTORY_CLASS: String = "ssl.engine.factory.class", CLASS, none, NotYet, Idle;
        "Class that sets TLS up."
    SASL_ENABLED_MECHANISMS: List = "sasl.enabled.mechanisms", LIST, "GSSAPI", NotYet, Live;
        "SASL mechanisms that clients may choose from."
    SASL_MECHANISM_INTER_BROKER_PROTOCOL: String = "sasl.mechanism.inter.broker.protocol", TEXT, "GSSAPI", NotYet, Live;
        "SASL mechanism between brokers."
    SASL_MECHANISM_CONTROLLER_PROTOCOL: String = "sasl.mechanism.controller.protocol", TEXT, "GSSAPI", AtStart, Live;
        "SASL mechanism between brokers and controllers."
    SASL_JAAS_CONFIG: String = "sasl.jaas.config", PASSWORD, none, NotYet, Live;
        "Login settings of a SASL mechanism, in the format of Java's JAAS files."
    SASL_SERVER_CALLBACK_HANDLER_CLASS: String = "sasl.server.callback.handler.class", CLASS, none, AtStart, Live;
        "Class that checks the credentials of clients."
    SASL_CLIENT_CALLBACK_HANDLER_CLASS: String = "sasl.client.callback.handler.class", CLASS, none, AtStart, Live;
        "Class that gives the node's own credentials; only Kafka's are understood."
    SASL_LOGIN_CALLBACK_HANDLER_CLASS: String = "sasl.login.callback.handler.class", CLASS, none, AtStart, Live;
        "Class that answers what a login asks; only Kafka's are understood."
    SASL_LOGIN_CLASS: String = "sasl.login.class", CLASS, none, AtStart, Live;
        "Class that logs the node in; only Kafka's are understood."
    SASL_SERVER_MAX_RECEIVE_SIZE: i32 = "sasl.server.max.receive.size", INT, "524288", AtStart, Live;
        "Largest request of a client that is not authenticated yet; 32 KiB unless it is set."
    SASL_KERBEROS_SERVICE_NAME: String = "sasl.kerberos.service.name", TEXT, none, NotYet, Idle;
        "Name under which Kerberos knows the brokers."
    SASL_KERBEROS_KINIT_CMD: String = "sasl.kerberos.kinit.cmd", TEXT, "/usr/bin/kinit", NotYet, Idle;
        "Path of Kerberos' kinit."
    SASL_KERBEROS_PRINCIPAL_TO_LOCAL_RULES: List = "sasl.kerberos.principal.to.local.rules",
        LIST, "DEFAULT", NotYet, Idle;
        "Rules that make a user's name of a Kerberos principal."
    SASL_KERBEROS_MIN_TIME_BEFORE_RELOGIN: i64 = "sasl.kerberos.min.time.before.relogin", LONG, "60000", NotYet, Idle;
        "Least time between two Kerberos logins."
    SASL_KERBEROS_TICKET_RENEW_JITTER: f64 = "sasl.kerberos.ticket.renew.jitter", DOUBLE, "0.05", NotYet, Idle;
        "Random part of the time until a Kerberos ticket is renewed."
    SASL_KERBEROS_TICKET_RENEW_WINDOW_FACTOR: f64 = "sasl.kerberos.ticket.renew.window.factor",
        DOUBLE, "0.8", NotYet, Idle;
        "Part of a Kerberos ticket's life after which it is renewed."
    SASL_LOGIN_CONNECT_TIMEOUT_MS: i32 = "sasl.login.connect.timeout.ms", INT, none, AtStart, Live;
        "How long connecting to the OAuth provider may take."
    SASL_LOGIN_READ_TIMEOUT_MS: i32 = "sasl.login.read.timeout.ms", INT, none, AtStart, Live;
        "How long an answer of the OAuth provider may take."
    SASL_LOGIN_RETRY_BACKOFF_MS: i64 = "sasl.login.retry.backoff.ms", LONG, "100", AtStart, Live;
        "First pause after a failed login at the OAuth provider."
    SASL_LOGIN_RETRY_BACKOFF_MAX_MS: i64 = "sasl.login.retry.backoff.max.ms", LONG, "10000", AtStart, Live;
        "How long a node that starts tries to get an OAuth token."
    SASL_LOGIN_REFRESH_WINDOW_FACTOR: f64 = "sasl.login.refresh.window.factor", DOUBLE, "0.8", NotYet, Idle;
        "Part of an OAuth token's life after which it is renewed."
    SASL_LOGIN_REFRESH_WINDOW_JITTER: f64 = "sasl.login.refresh.window.jitter", DOUBLE, "0.05", NotYet, Idle;
        "Random part of the time until an OAuth token is renewed."
    SASL_LOGIN_REFRESH_MIN_PERIOD_SECONDS: i16 = "sasl.login.refresh.min.period.seconds", SHORT, "60", NotYet, Idle;
        "Least time between two renewals of an OAuth token."
    SASL_LOGIN_REFRESH_BUFFER_SECONDS: i16 = "sasl.login.refresh.buffer.seconds", SHORT, "300", NotYet, Idle;
        "Time before an OAuth token's end at which it is renewed at the latest."
    SASL_OAUTHBEARER_TOKEN_ENDPOINT_URL: String = "sasl.oauthbearer.token.endpoint.url", TEXT, none, AtStart, Live;
        "Where the node gets its OAuth token."
    SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_ID: String = "sasl.oauthbearer.client.credentials.client.id",
        TEXT, none, AtStart, Live;
        "The node's id at the OAuth provider."
    SASL_OAUTHBEARER_CLIENT_CREDENTIALS_CLIENT_SECRET: String = "sasl.oauthbearer.client.credentials.client.secret",
        PASSWORD, none, AtStart, Live;
        "The node's secret at the OAuth provider."
    SASL_OAUTHBEARER_SCOPE: String = "sasl.oauthbearer.scope", TEXT, none, AtStart, Live;
        "Scope that the node asks an OAuth token for."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_URL: String = "sasl.oauthbearer.jwks.endpoint.url", TEXT, none, AtStart, Live;
        "Where the keys are that clients' OAuth tokens are checked with."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_REFRESH_MS: i64 = "sasl.oauthbearer.jwks.endpoint.refresh.ms",
        LONG, "3600000", AtStart, Live;
        "Time between two fetches of those keys."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MS: i64 = "sasl.oauthbearer.jwks.endpoint.retry.backoff.ms",
        LONG, "100", AtStart, Live;
        "First pause after a failed fetch of those keys."
    SASL_OAUTHBEARER_JWKS_ENDPOINT_RETRY_BACKOFF_MAX_MS: i64 = "sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms",
        LONG, "10000", AtStart, Live;
        "How long a node that starts tries to fetch those keys."
    SASL_OAUTHBEARER_EXPECTED_AUDIENCE: List = "sasl.oauthbearer.expected.audience", LIST, "", AtStart, Live;
        "Audiences of which an OAuth token has to name one."
    SASL_OAUTHBEARER_EXPECTED_ISSUER: String = "sasl.oauthbearer.expected.issuer", TEXT, none, AtStart, Live;
        "Issuer that an OAuth token has to name."
    SASL_OAUTHBEARER_ALLOW_UNVERIFIED_AUDIENCE: bool = "sasl.oauthbearer.allow.unverified.audience",
        BOOLEAN, "false", AtStart, Live;
        "Accepts OAuth tokens for any audience if none is expected."
    SASL_OAUTHBEARER_ALLOW_UNVERIFIED_ISSUER: bool = "sasl.oauthbearer.allow.unverified.issuer",
        BOOLEAN, "false", AtStart, Live;
        "Accepts OAuth tokens of any issuer if none is expected."
    SASL_OAUTHBEARER_HEADER_URLENCODE: bool = "sasl.oauthbearer.header.urlencode", BOOLEAN, "false", AtStart, Live;
        "URL-encodes the node's id and secret for the OAuth provider."
    SASL_OAUTHBEARER_CLOCK_SKEW_SECONDS: i32 = "sasl.oauthbearer.clock.skew.seconds", INT, "30", AtStart, Live;
        "Difference of clocks that is allowed when an OAuth token's times are checked."
    SASL_OAUTHBEARER_SCOPE_CLAIM_NAME: String = "sasl.oauthbearer.scope.claim.name", TEXT, "scope", AtStart, Idle;
        "Claim of an OAuth token that holds its scope."
    SASL_OAUTHBEARER_SUB_CLAIM_NAME: String = "sasl.oauthbearer.sub.claim.name", TEXT, "sub", AtStart, Live;
        "Claim of an OAuth token that holds the user's name."
    SASL_OAUTHBEARER_JWT_RETRIEVER_CLASS: String = "sasl.oauthbearer.jwt.retriever.class",
        CLASS, "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever", AtStart, Live;
        "Class that gets the node's OAuth token; only Kafka's for secrets and files are understood."
    SASL_OAUTHBEARER_JWT_VALIDATOR_CLASS: String = "sasl.oauthbearer.jwt.validator.class",
        CLASS, "org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", AtStart, Live;
        "Class that checks OAuth tokens; only Kafka's are understood."
    SASL_OAUTHBEARER_ASSERTION_ALGORITHM: String = "sasl.oauthbearer.assertion.algorithm",
        any_case(&["ES256", "RS256"]), "RS256", AtStart, Idle;
        "Algorithm that the node's assertion for an OAuth token is signed with."
    SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_FILE: String = "sasl.oauthbearer.assertion.private.key.file",
        TEXT, none, AtStart, Idle;
        "File with the key that the assertion is signed with."
    SASL_OAUTHBEARER_ASSERTION_PRIVATE_KEY_PASSPHRASE: String = "sasl.oauthbearer.assertion.private.key.passphrase",
        PASSWORD, none, AtStart, Idle;
        "Passphrase of that key."
    SASL_OAUTHBEARER_ASSERTION_FILE: String = "sasl.oauthbearer.assertion.file", TEXT, none, AtStart, Idle;
        "File with a finished assertion."
    SASL_OAUTHBEARER_ASSERTION_TEMPLATE_FILE: String = "sasl.oauthbearer.assertion.template.file",
        TEXT, none, AtStart, Idle;
        "File with further headers and claims of the assertion."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_AUD: String = "sasl.oauthbearer.assertion.claim.aud", TEXT, none, AtStart, Idle;
        "Audience that the assertion names."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_ISS: String = "sasl.oauthbearer.assertion.claim.iss", TEXT, none, AtStart, Idle;
        "Issuer that the assertion names."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_SUB: String = "sasl.oauthbearer.assertion.claim.sub", TEXT, none, AtStart, Idle;
        "Subject that the assertion names."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_EXP_SECONDS: i32 = "sasl.oauthbearer.assertion.claim.exp.seconds",
        int_to(0, 86_400), "300", AtStart, Idle;
        "Seconds that the assertion is valid for."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_NBF_SECONDS: i32 = "sasl.oauthbearer.assertion.claim.nbf.seconds",
        int_to(0, 3600), "60", AtStart, Idle;
        "Seconds before its making from which on the assertion is valid."
    SASL_OAUTHBEARER_ASSERTION_CLAIM_JTI_INCLUDE: bool = "sasl.oauthbearer.assertion.claim.jti.include",
        BOOLEAN, "false", AtStart, Idle;
        "Gives each assertion an id of its own."
}

package conformance;

import java.net.InetAddress;
import java.util.Base64;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.ScramMechanism;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.metadata.UserScramCredentialRecord;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.common.security.auth.KafkaPrincipalBuilder;
import org.apache.kafka.common.security.auth.PlaintextAuthenticationContext;
import org.apache.kafka.common.security.oauthbearer.internals.unsecured.OAuthBearerUnsecuredValidatorCallbackHandler;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.metadata.authorizer.StandardAuthorizer;
import org.apache.kafka.server.common.ApiMessageAndVersion;

/**
 * Translates how a test secures Kafka into settings of the broker under test. Java classes are replaced by settings with the same
 * effect, and a closed broker gets one more listener, on which the shim asks as a super user.
 */
public final class Security {
    static final String LISTENER = "SHIM";
    static final String USER = "shim";
    static final String PASSWORD = "shim-secret";
    static final String AUTHORIZER = "authorizer.class.name";

    private static final String BUILDER = "principal.builder.class";
    private static final String PROTOCOLS = "listener.security.protocol.map";
    /** These would end the start. Tests that depend on them are excluded; others only inherit them. */
    private static final String PLUGINS = "(.*\\.)?(principal\\.builder\\.class|policy\\.class\\.name|quota\\.callback\\.class)";
    /** Mapping rules that do what a test's builder does with certificates. */
    private static final Map<String, String> RULES = Map.of(
        "kafka.api.SslEndToEndAuthorizationTest$TestPrincipalBuilder",
        "RULE:^O=A server,CN=.*$/server/,RULE:^O=A .*,CN=super-user$/server/,DEFAULT");

    private Security() {
    }

    /** A value of a test's settings as a properties file has it. */
    public static String text(Object value) {
        if (value instanceof List<?> list) {
            return list.stream().map(Security::text).collect(Collectors.joining(","));
        }
        return value instanceof Password password ? password.value() : value instanceof Class<?> type ? type.getName() : String.valueOf(value);
    }

    /** The value of initial.scram.users for the users with which a test has formatted Kafka's controller. */
    public static String firstUsers(List<ApiMessageAndVersion> records) {
        Base64.Encoder base64 = Base64.getEncoder();
        return records.stream().map(ApiMessageAndVersion::message).filter(UserScramCredentialRecord.class::isInstance)
            .map(UserScramCredentialRecord.class::cast)
            .map(user -> String.format("%s=[name=%s,salt=%s,stored_key=%s,server_key=%s,iterations=%d]",
                ScramMechanism.fromType(user.mechanism()).mechanismName(), user.name(), base64.encodeToString(user.salt()),
                base64.encodeToString(user.storedKey()), base64.encodeToString(user.serverKey()), user.iterations()))
            .collect(Collectors.joining(","));
    }

    /** Whether a broker with these settings may refuse the shim on the test's own listeners. */
    static boolean isClosed(Map<String, String> settings) {
        return settings.containsKey(AUTHORIZER) || protocols(settings).values().stream().anyMatch(protocol -> !protocol.equals("PLAINTEXT"));
    }

    /** The settings for a node's file. {@code port} is that of the shim's listener, or null if the node has none. */
    static Map<String, String> translate(Map<String, String> test, Integer port) {
        Map<String, String> settings = new HashMap<>(test);
        protocols(test).forEach((listener, protocol) -> translateListener(test, prefix(listener), listener, protocol, settings));
        settings.keySet().removeIf(key -> key.matches(PLUGINS));
        if (StandardAuthorizer.class.getName().equals(settings.get(AUTHORIZER))) {
            settings.merge("super.users", "User:" + USER, (others, shim) -> others + ";" + shim);
            settings.put("metrics.bearer.token", PASSWORD);
        } else {
            settings.remove(AUTHORIZER);
        }
        if (port != null) {
            String listener = "," + LISTENER + "://localhost:" + port;
            settings.computeIfPresent("listeners", (key, others) -> others + listener);
            settings.computeIfPresent("advertised.listeners", (key, others) -> others + listener);
            settings.computeIfPresent(PROTOCOLS, (key, others) -> others + "," + LISTENER + ":SASL_PLAINTEXT");
            settings.put(prefix(LISTENER) + "sasl.enabled.mechanisms", "PLAIN");
            settings.put(prefix(LISTENER) + "plain.sasl.jaas.config", PlainLoginModule.class.getName() + " required user_" + USER + "=\"" + PASSWORD + "\";");
        }
        return settings;
    }

    private static void translateListener(Map<String, String> test, String prefix, String listener, String protocol, Map<String, String> settings) {
        String builder = test.getOrDefault(prefix + BUILDER, test.get(BUILDER));
        if (builder != null && protocol.equals("PLAINTEXT")) {
            KafkaPrincipal principal = principal(builder, listener);
            if (!principal.equals(KafkaPrincipal.ANONYMOUS)) {
                settings.put(prefix + "fixed.principal", principal.toString());
            }
        } else if (builder != null && RULES.containsKey(builder)) {
            settings.put("ssl.principal.mapping.rules", RULES.get(builder));
        }
        // A test's brokers may have no token for each other, which here fails at startup. Its provider issues one to any client.
        String keys = test.get(prefix + "oauthbearer.sasl.oauthbearer.jwks.endpoint.url");
        if (keys != null) {
            settings.putIfAbsent("sasl.oauthbearer.token.endpoint.url", keys.replaceFirst("jwks$", "token"));
            settings.putIfAbsent("sasl.oauthbearer.client.credentials.client.id", "broker");
            settings.putIfAbsent("sasl.oauthbearer.client.credentials.client.secret", PASSWORD);
        }
        // Kafka accepts unsigned tokens by default. Here that has to be asked for.
        if (protocol.startsWith("SASL") && test.getOrDefault("sasl.enabled.mechanisms", "").contains("OAUTHBEARER")) {
            settings.putIfAbsent(prefix + "oauthbearer.sasl.server.callback.handler.class", OAuthBearerUnsecuredValidatorCallbackHandler.class.getName());
        }
    }

    /** The principal that a test's builder gives to connections without TLS and SASL. */
    private static KafkaPrincipal principal(String builder, String listener) {
        try {
            KafkaPrincipalBuilder instance = (KafkaPrincipalBuilder) Class.forName(builder).getConstructor().newInstance();
            return instance.build(new PlaintextAuthenticationContext(InetAddress.getLoopbackAddress(), listener));
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }

    /** The protocol of each listener that a node has. */
    private static Map<String, String> protocols(Map<String, String> settings) {
        Map<String, String> protocols = new HashMap<>();
        for (String listener : settings.get("listeners").split(",")) {
            String name = listener.split(":")[0].strip();
            protocols.put(name, name.equals("CONTROLLER") ? "PLAINTEXT" : name);
        }
        for (String pair : settings.getOrDefault(PROTOCOLS, "").split(",")) {
            protocols.computeIfPresent(pair.split(":")[0].strip(), (name, unmapped) -> pair.split(":")[1].strip());
        }
        return protocols;
    }

    static String prefix(String listener) {
        return "listener.name." + listener.toLowerCase(Locale.ROOT) + ".";
    }
}

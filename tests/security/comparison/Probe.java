import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.ClusterAuthorizationException;
import org.apache.kafka.common.errors.UnknownTopicOrPartitionException;
import org.apache.kafka.common.security.oauthbearer.ClientJwtValidator;

/** Reads the tab-separated properties of one client from each line, and prints how far that client gets. */
public class Probe {
    public static void main(String[] arguments) throws Exception {
        BufferedReader input = new BufferedReader(new InputStreamReader(System.in));
        for (String line = input.readLine(); line != null; line = input.readLine()) {
            Properties properties = new Properties();
            for (String property : line.split("\t")) {
                String[] pair = property.split("=", 2);
                properties.put(pair[0], pair[1]);
            }
            String token = properties.getProperty("sasl.oauthbearer.token.endpoint.url", "");
            System.setProperty("org.apache.kafka.sasl.oauthbearer.allowed.urls", token);
            // The default validator needs a library that only brokers have.
            properties.put("sasl.oauthbearer.jwt.validator.class", ClientJwtValidator.class.getName());
            System.out.println(outcome(properties));
        }
    }

    /** Cancels the reassignment of a partition that does not exist, which only a super user may try. */
    private static String outcome(Properties properties) throws InterruptedException {
        try (Admin admin = Admin.create(properties)) {
            admin.alterPartitionReassignments(Map.of(new TopicPartition("none", 0), Optional.empty())).all().get();
            return "no error";
        } catch (ExecutionException failure) {
            Throwable cause = failure.getCause();
            if (cause instanceof UnknownTopicOrPartitionException) {
                return "allowed";
            }
            if (cause instanceof ClusterAuthorizationException) {
                return "denied";
            }
            return cause instanceof AuthenticationException ? "rejected" : cause.getClass().getName();
        }
    }
}

package conformance;

import com.yammer.metrics.core.Gauge;
import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.io.IOException;
import java.lang.reflect.Field;
import java.util.Map;
import org.apache.kafka.common.metrics.Measurable;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Puts counters from the nodes' /metrics and logs where tests look for those of Kafka: into the registry of their own JVM. */
public final class Meters {
    private static final Map<MetricName, String> SAMPLES = Map.of(
        new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec"),
        "kafka_controller_controllerstats_uncleanleaderelections_total",
        new MetricName("kafka.server", "ShareGroupMetrics", "RecordAcknowledgementsPerSec", null,
            "kafka.server:type=ShareGroupMetrics,name=RecordAcknowledgementsPerSec,ackType=Renew"),
        "kafka_server_sharegroupmetrics_recordacknowledgements_total{ackType=\"Renew\"}");

    private static final String EXPIRED = "after the session expired";
    /** Kafka's counters of logins, each with the words of the log lines that stand for it. */
    private static final Map<String, String> LOGINS = Map.of(
        "successful-authentication-total", "audit: login accepted",
        "failed-authentication-total", "audit: login failed",
        "failed-reauthentication-total", "audit: login failed",
        "expired-connections-killed-count", EXPIRED);

    private Meters() {
    }

    /** A node's counters of logins. */
    static Metrics logins(Node node) throws IOException {
        Metrics metrics = new Metrics();
        for (Map.Entry<String, String> counter : LOGINS.entrySet()) {
            long lines = node.logged(counter.getValue());
            metrics.addMetric(metrics.metricName(counter.getKey(), "socket-server-metrics"), (Measurable) (config, now) -> lines);
        }
        return Face.of(Metrics.class, "metrics of " + node, Map.of("metrics", none -> metrics.metrics()));
    }

    @SuppressWarnings("unchecked")
    public static void show(Cluster cluster) {
        try {
            Field field = MetricsRegistry.class.getDeclaredField("metrics");
            field.setAccessible(true);
            Map<MetricName, Metric> registry = (Map<MetricName, Metric>) field.get(KafkaYammerMetrics.defaultRegistry());
            SAMPLES.forEach((name, sample) -> registry.put(name, Face.of(Meter.class, sample, Map.of(
                "count", none -> cluster.metric(sample),
                "stop", none -> null))));
            registry.put(new MetricName("kafka.network", "SocketServer", "ExpiredConnectionsKilledCount"), Face.of(Gauge.class, EXPIRED, Map.of(
                "value", none -> {
                    double sum = 0;
                    for (Node node : cluster.alive()) {
                        sum += node.logged(EXPIRED);
                    }
                    return sum;
                })));
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}

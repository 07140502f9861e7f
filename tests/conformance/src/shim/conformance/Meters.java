package conformance;

import com.yammer.metrics.core.Meter;
import com.yammer.metrics.core.Metric;
import com.yammer.metrics.core.MetricName;
import com.yammer.metrics.core.MetricsRegistry;
import java.lang.reflect.Field;
import java.util.Map;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;

/** Puts counters of the nodes' /metrics where tests look for those of Kafka: into the registry of their own JVM. */
public final class Meters {
    private static final Map<MetricName, String> SAMPLES = Map.of(
        new MetricName("kafka.controller", "ControllerStats", "UncleanLeaderElectionsPerSec"),
        "kafka_controller_controllerstats_uncleanleaderelections_total",
        new MetricName("kafka.server", "ShareGroupMetrics", "RecordAcknowledgementsPerSec", null,
            "kafka.server:type=ShareGroupMetrics,name=RecordAcknowledgementsPerSec,ackType=Renew"),
        "kafka_server_sharegroupmetrics_recordacknowledgements_total{ackType=\"Renew\"}");

    private Meters() {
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
        } catch (ReflectiveOperationException e) {
            throw new IllegalStateException(e);
        }
    }
}

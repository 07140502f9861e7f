package conformance;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.function.Supplier;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.FeatureUpdate;
import org.apache.kafka.clients.admin.FinalizedVersionRange;
import org.apache.kafka.clients.admin.UpdateFeaturesOptions;
import org.apache.kafka.server.common.Feature;

/** New clusters have the newest protocols, and some tests are about older ones. */
public final class Protocols {
    private static final Set<Feature> FEATURES =
        Set.of(Feature.TRANSACTION_VERSION, Feature.GROUP_VERSION, Feature.SHARE_VERSION, Feature.STREAMS_VERSION);

    private Protocols() {
    }

    /** Sets those of the levels that are about protocols. */
    public static void set(Map<Feature, Short> levels, Supplier<Admin> admins) {
        Map<String, FeatureUpdate> updates = new HashMap<>();
        levels.forEach((feature, level) -> {
            if (FEATURES.contains(feature)) {
                updates.put(feature.featureName(), new FeatureUpdate(level, FeatureUpdate.UpgradeType.SAFE_DOWNGRADE));
            }
        });
        if (updates.isEmpty()) {
            return;
        }
        try (Admin admin = admins.get()) {
            Map<String, FinalizedVersionRange> known = admin.describeFeatures().featureMetadata().get().finalizedFeatures();
            updates.entrySet().removeIf(update -> known.containsKey(update.getKey())
                && known.get(update.getKey()).maxVersionLevel() == update.getValue().maxVersionLevel());
            if (!updates.isEmpty()) {
                admin.updateFeatures(updates, new UpdateFeaturesOptions()).all().get();
            }
        } catch (ExecutionException | InterruptedException e) {
            throw new IllegalStateException(e);
        }
    }
}

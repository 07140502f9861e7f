package raftsman.junit;

import static raftsman.junit.RaftsmanCluster.text;

import com.google.gson.JsonObject;
import java.nio.file.Path;

/** One process of a cluster. A node keeps its ports and data when it restarts. */
public final class Node {
    private final RaftsmanCluster cluster;
    private final JsonObject description;

    Node(RaftsmanCluster cluster, JsonObject description) {
        this.cluster = cluster;
        this.description = description;
    }

    public int id() {
        return description.get("id").getAsInt();
    }

    public String address() {
        return text(description, "address");
    }

    public String schemaRegistryUrl() {
        return text(description, "schema_registry_url");
    }

    public String healthUrl() {
        return text(description, "health_url");
    }

    public Path log() {
        return Path.of(text(description, "log"));
    }

    /** Kills the node with SIGKILL. */
    public void kill() {
        cluster.request("kill " + id());
    }

    /** Performs a controlled shutdown. */
    public void stop() {
        cluster.request("stop " + id());
    }

    /** Suspends the node with SIGSTOP. Its connections stay open. */
    public void pause() {
        cluster.request("pause " + id());
    }

    /** Resumes a paused node, and waits as {@link #start} does. */
    public void resume() {
        cluster.request("resume " + id());
    }

    /** Starts the node. If a majority of the nodes is running, waits until the node is in sync. */
    public void start() {
        cluster.request("start " + id());
    }

    @Override
    public String toString() {
        return "node " + id() + " at " + address();
    }
}

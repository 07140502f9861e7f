import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

/**
 * All clients of a takeover, in one process that keeps running while the brokers change. It answers
 * each command on the standard input with some lines and "done". The first broken rule ends it.
 *
 * <p>Arguments: the listeners without a login, those with one, and the words of {@link Cluster#has}.
 */
public final class Clients {
    private final Administrator administrator;
    private final Cluster cluster;
    private final List<Reader> readers = new ArrayList<>();
    private Writers writers;
    private Transactions transactions;

    private Clients(Cluster cluster) {
        this.cluster = cluster;
        administrator = new Administrator(cluster);
    }

    public static void main(String[] arguments) throws Exception {
        System.setProperty("org.slf4j.simpleLogger.showDateTime", "true");
        System.setProperty("org.slf4j.simpleLogger.dateTimeFormat", "HH:mm:ss.SSS");
        System.setProperty("org.slf4j.simpleLogger.defaultLogLevel", "warn");
        // It warns of each attempt to connect to a stopped node.
        System.setProperty("org.slf4j.simpleLogger.log.org.apache.kafka.clients.NetworkClient", "error");
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> Checks.fail(error));
        var clients = new Clients(new Cluster(arguments[0], arguments[1], Set.of(arguments[2].split(","))));
        var commands = new BufferedReader(new InputStreamReader(System.in));
        for (String command; (command = commands.readLine()) != null; ) {
            Checks.say("command: " + command);
            clients.obey(command);
            System.out.println("done");
        }
        Runtime.getRuntime().halt(0);
    }

    private void obey(String command) throws Exception {
        switch (command) {
            case "start" -> start();
            case "progress" -> progress();
            case "begin" -> {
                transactions.leaveOpen();
                administrator.change();
            }
            case "describe" -> new Facts(cluster, administrator).collect().forEach(System.out::println);
            case "complete" -> {
                transactions.commitOpen();
                administrator.completeReassignment();
            }
            case "verify" -> verify();
            default -> throw new IllegalArgumentException(command);
        }
    }

    private void start() throws Exception {
        administrator.setUp();
        writers = new Writers(cluster);
        readers.add(new GroupReader(cluster, "classic"));
        if (cluster.has("new-groups")) {
            readers.add(new GroupReader(cluster, "consumer"));
            readers.add(new ShareReader(cluster));
            readers.add(new Copier(cluster));
        }
        transactions = new Transactions(cluster, administrator.admin);
        writers.awaitCompaction();
    }

    /** Waits until every group has read and committed records that were sent after this call. */
    private void progress() throws Exception {
        awaitReaders(writers.awaitNewEvents());
    }

    private void awaitReaders(List<String> events) throws Exception {
        for (var reader : readers) {
            Checks.await("group " + reader.group() + " to commit all records", () -> reader.hasFinished(events));
        }
    }

    private void verify() throws Exception {
        var events = writers.stopAndVerify();
        awaitReaders(events);
        transactions.verify();
        administrator.verifyMovedRecords();
    }
}

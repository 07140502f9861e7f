package conformance;

import static org.junit.platform.engine.discovery.ClassNameFilter.STANDARD_INCLUDE_PATTERN;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectClass;
import static org.junit.platform.engine.discovery.DiscoverySelectors.selectMethod;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.lang.reflect.Modifier;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.function.Supplier;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.platform.commons.support.HierarchyTraversalMode;
import org.junit.platform.commons.support.ReflectionSupport;
import org.junit.platform.engine.DiscoverySelector;
import org.junit.platform.engine.FilterResult;
import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.Launcher;
import org.junit.platform.launcher.PostDiscoveryFilter;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;

/**
 * Runs test classes one after the other and writes a line for each test as it ends.
 *
 * <p>{@code list JAR WORD...}: names the test classes in JAR that have one of the words in their bytes, or inherit from one that has
 * or whose name is one of them.
 * {@code run SUITE SECONDS FOLDER CLASS[#METHOD]...}: runs those of which FOLDER/results.tsv has no line yet, and adds to it and
 * to failures.log. A hung test ends this process with code 3: the same call again goes on after it.
 */
public final class Run implements TestExecutionListener {
    /** Connects to an address outside of this machine. */
    private static final String NEVER = "kafka.api.PlaintextAdminIntegrationTest#testAdminClientHandlingBadIPWithoutTimeout";

    /** The object inside a broker's process that the running test asked for, if any. Set by the shim. */
    public static volatile String inProcess;
    /** The number of broker processes that the running test has started. Counted by the shim. */
    public static volatile int nodes;
    /** Warnings and errors in the logs of the running test's brokers. Added by the shim. */
    public static final StringBuffer LOG = new StringBuffer();

    /** For each node of this process: what shows that it has panicked or aborted since it was last asked. Added by the shim. */
    public static final Queue<Supplier<Optional<String>>> CRASHES = new ConcurrentLinkedQueue<>();
    /** What the waits of Kafka's tests say when they run out, unless they throw a TimeoutException. */
    private static final Pattern WAIT_RAN_OUT = Pattern.compile("^Condition not met within timeout|^Timed out |before timeout");

    private final String suite;
    private final long limit;
    private final Path folder;
    private volatile TestIdentifier running;
    private volatile long since;

    private Run(String suite, long seconds, Path folder) {
        this.suite = suite;
        this.limit = seconds;
        this.folder = folder;
    }

    public static void main(String[] args) throws Exception {
        List<String> rest = List.of(args);
        if (args[0].equals("list")) {
            list(Path.of(args[1]), rest.subList(2, args.length)).forEach(System.out::println);
            return;
        }
        new Run(args[1], Long.parseLong(args[2]), Path.of(args[3])).run(rest.subList(4, args.length));
        System.exit(0);
    }

    private static TreeSet<String> list(Path jar, List<String> words) throws Exception {
        TreeSet<String> all = new TreeSet<>();
        Set<String> having = new HashSet<>();
        try (JarFile file = new JarFile(jar.toFile())) {
            for (JarEntry entry : (Iterable<JarEntry>) file.stream().filter(entry -> entry.getName().endsWith(".class"))::iterator) {
                String name = entry.getName().replace('/', '.').replaceAll("(\\$.*)?\\.class$", "");
                String bytes = new String(file.getInputStream(entry).readAllBytes(), StandardCharsets.ISO_8859_1);
                all.add(name);
                if (words.stream().anyMatch(bytes::contains)) {
                    having.add(name);
                }
            }
        }
        TreeSet<String> found = new TreeSet<>();
        for (String name : all) {
            if (name.matches(STANDARD_INCLUDE_PATTERN)) {
                Class<?> type = Class.forName(name, false, Run.class.getClassLoader());
                for (Class<?> c = type; c != null && !Modifier.isAbstract(type.getModifiers()); c = c.getSuperclass()) {
                    if (having.contains(c.getName()) || words.contains(c.getSimpleName())) {
                        found.add(name);
                    }
                }
            }
        }
        return found;
    }

    private void run(List<String> selections) throws IOException {
        Set<String> done = new HashSet<>(Set.of(NEVER));
        done.addAll(excluded());
        for (String line : Files.readAllLines(folder.resolve("results.tsv"))) {
            String[] columns = line.split("\t");
            done.add(columns[1] + "#" + columns[2].replaceAll("\\W.*", ""));
        }
        PostDiscoveryFilter left = test -> FilterResult.includedIf(test.getSource()
            .filter(source -> source instanceof MethodSource method && done.contains(method.getClassName() + "#" + method.getMethodName())).isEmpty());
        Thread watch = new Thread(this::endIfHung, "junit-watch");
        watch.setDaemon(true);
        watch.start();
        Launcher launcher = LauncherFactory.create();
        for (String selection : selections) {
            launcher.execute(LauncherDiscoveryRequestBuilder.request()
                .selectors(selectors(selection))
                .filters(left)
                .configurationParameter("junit.jupiter.extensions.autodetection.enabled", "true")
                .configurationParameter("junit.jupiter.execution.timeout.default", limit + " s")
                .build(), this);
        }
    }

    /** The lines of the file that run.sh got with --skip. */
    public static List<String> excluded() throws IOException {
        return Files.readAllLines(Path.of(System.getProperty("conformance.skip")));
    }

    private static List<DiscoverySelector> selectors(String selection) {
        String[] parts = selection.split("#");
        if (parts.length == 1) {
            return List.of(selectClass(selection));
        }
        Class<?> type = selectClass(parts[0]).getJavaClass();
        return ReflectionSupport.findMethods(type, method -> method.getName().equals(parts[1]), HierarchyTraversalMode.TOP_DOWN).stream()
            .<DiscoverySelector>map(method -> selectMethod(type, method)).toList();
    }

    /** If a test does not end after its timeout and an interrupt, the whole process is ended. */
    private void endIfHung() {
        while (true) {
            try {
                Thread.sleep(1000);
            } catch (InterruptedException e) {
                return;
            }
            TestIdentifier test = running;
            if (test != null && System.nanoTime() - since > 2 * limit * 1_000_000_000L) {
                write(test, "failed", "did not end when interrupted after " + limit + " s");
                Runtime.getRuntime().halt(3);
            }
        }
    }

    @Override
    public void executionStarted(TestIdentifier test) {
        if (test.isTest()) {
            inProcess = null;
            nodes = 0;
            LOG.setLength(0);
            since = System.nanoTime();
            running = test;
        }
    }

    @Override
    public void executionSkipped(TestIdentifier test, String reason) {
        write(test, "skipped", "disabled: " + reason);
    }

    @Override
    public void executionFinished(TestIdentifier test, TestExecutionResult result) {
        running = null;
        List<String> crashes = CRASHES.stream().flatMap(node -> node.get().stream()).toList();
        if (!crashes.isEmpty()) {
            write(test, "failed", crashes.get(0));
            append(folder.resolve("failures.log"), "=== " + className(test) + " " + name(test) + "\n" + String.join("\n", crashes) + "\n" + LOG + "\n");
            return;
        }
        boolean passed = result.getStatus() == TestExecutionResult.Status.SUCCESSFUL;
        if (test.isContainer() && passed) {
            return;
        }
        String reason = result.getThrowable().map(Run::reason).orElse("");
        String kind = switch (result.getStatus()) {
            case SUCCESSFUL -> "passed";
            case ABORTED -> "skipped";
            case FAILED -> inProcess != null ? "in-process" : result.getThrowable().filter(Run::isTimeout).isPresent() ? "timed-out" : "failed";
        };
        write(test, kind, kind.equals("in-process") ? inProcess + ": " + reason : reason);
        if (kind.equals("failed") || kind.equals("timed-out")) {
            StringWriter trace = new StringWriter();
            result.getThrowable().ifPresent(e -> e.printStackTrace(new PrintWriter(trace)));
            append(folder.resolve("failures.log"), "=== " + className(test) + " " + name(test) + "\n" + trace + LOG + "\n");
        }
    }

    /** Whether a wait ran out: one of the test, of a client, or of JUnit. */
    private static boolean isTimeout(Throwable thrown) {
        if (String.valueOf(thrown.getMessage()).contains("expected: <") && !WAIT_RAN_OUT.matcher(thrown.getMessage()).find()) {
            return false;
        }
        return Stream.iterate(thrown, cause -> cause != null, Throwable::getCause).limit(20).anyMatch(cause ->
            cause.getClass().getSimpleName().endsWith("TimeoutException")
                || WAIT_RAN_OUT.matcher(String.valueOf(cause.getMessage())).find()
                || Stream.of(cause.getStackTrace()).filter(frame -> !frame.getClassName().startsWith("org.junit.")).limit(1)
                    .anyMatch(frame -> frame.getMethodName().matches("waitUntilTrue|waitForCondition")));
    }

    private void write(TestIdentifier test, String result, String reason) {
        String seconds = String.format("%.1f", test.isTest() ? (System.nanoTime() - since) / 1e9 : 0);
        String line = String.join("\t", suite, className(test), name(test), result, reason, seconds, "" + nodes);
        append(folder.resolve("results.tsv"), line + "\n");
        System.out.println(result + " " + className(test).replaceAll(".*\\.", "") + " " + name(test) + " " + reason);
    }

    private static String className(TestIdentifier test) {
        return test.getSource().map(source -> source instanceof MethodSource m ? m.getClassName()
            : source instanceof ClassSource c ? c.getClassName() : "").orElse("");
    }

    private static String name(TestIdentifier test) {
        String method = test.getSource().map(source -> source instanceof MethodSource m ? m.getMethodName() : "(class)").orElse("");
        // Parameters that are times differ from run to run.
        String display = test.getDisplayName().replaceAll("\\s+", " ").replaceAll("\\d{10,}", "TIME");
        return display.startsWith(method) ? display : method + " " + display;
    }

    /** The first line of the exception and of its root cause. */
    private static String reason(Throwable thrown) {
        Throwable root = thrown;
        while (root.getCause() != null && root.getCause() != root) {
            root = root.getCause();
        }
        return line(thrown) + (root == thrown ? "" : " <- " + line(root));
    }

    private static String line(Throwable thrown) {
        String text = thrown.getClass().getSimpleName() + ": " + String.valueOf(thrown.getMessage()).strip().replaceAll("\\s+", " ");
        return text.length() > 300 ? text.substring(0, 300) + "..." : text;
    }

    private static synchronized void append(Path file, String text) {
        try {
            Files.writeString(file, text, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new java.io.UncheckedIOException(e);
        }
    }
}

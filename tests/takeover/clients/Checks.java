import java.time.LocalTime;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.common.errors.RetriableException;

/** Assertions and waits. The waits have no deadline: the test that sends the commands has one. */
final class Checks {
    interface Work {
        void run() throws Exception;
    }

    static void say(String text) {
        System.err.println(LocalTime.now() + " " + text);
    }

    /** Ends the process, from any thread. */
    static void fail(Throwable error) {
        error.printStackTrace();
        Runtime.getRuntime().halt(1);
    }

    static void check(boolean isTrue, String otherwise) {
        if (!isTrue) {
            fail(new AssertionError(otherwise));
        }
    }

    static void checkEqual(String what, List<?> expected, List<?> found) {
        for (int i = 0; i < Math.max(expected.size(), found.size()); i++) {
            Object wanted = i < expected.size() ? expected.get(i) : "the end";
            Object there = i < found.size() ? found.get(i) : "the end";
            check(Objects.equals(wanted, there), what + ": at index " + i + " is " + there + " instead of " + wanted);
        }
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        say("waiting for " + what);
        while (!retry(condition)) {
            Thread.sleep(100);
        }
    }

    /** Repeats a call while it fails with an error that Kafka's clients call retriable. */
    static <T> T retry(Callable<T> call) throws Exception {
        while (true) {
            try {
                return call.call();
            } catch (ExecutionException | RetriableException error) {
                if (!(error instanceof RetriableException || error.getCause() instanceof RetriableException)) {
                    throw error;
                }
                say("trying again after " + error);
                Thread.sleep(100);
            }
        }
    }

    static Thread inBackground(String name, Work work) {
        var thread = new Thread(() -> {
            try {
                work.run();
            } catch (Exception error) {
                fail(new IllegalStateException(name + " failed", error));
            }
        }, name);
        thread.start();
        return thread;
    }
}

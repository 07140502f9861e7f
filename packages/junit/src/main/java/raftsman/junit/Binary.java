package raftsman.junit;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.attribute.PosixFilePermissions;

/** Finds the program: in RAFTSMAN_BINARY, in this JAR, or on the PATH. */
final class Binary {
    private Binary() {}

    static synchronized String find() throws IOException {
        String configured = System.getenv().getOrDefault("RAFTSMAN_BINARY", "");
        if (!configured.isEmpty()) {
            return configured;
        }
        String resource = System.getProperty("os.name") + "-" + System.getProperty("os.arch").replace("amd64", "x86_64");
        try (InputStream digest = Binary.class.getResourceAsStream(resource + ".sha256")) {
            if (digest == null) {
                return "raftsman";
            }
            String cache = System.getenv().getOrDefault("XDG_CACHE_HOME", "");
            cache = cache.isEmpty() ? System.getProperty("user.home") + "/.cache" : cache;
            Path program = Path.of(cache, "raftsman", new String(digest.readAllBytes(), UTF_8), "raftsman");
            if (!Files.isExecutable(program)) {
                extract(resource, program);
            }
            return program.toString();
        }
    }

    private static void extract(String resource, Path program) throws IOException {
        Path partial = Files.createTempFile(Files.createDirectories(program.getParent()), "partial", "");
        try (InputStream bytes = Binary.class.getResourceAsStream(resource)) {
            Files.copy(bytes, partial, StandardCopyOption.REPLACE_EXISTING);
            Files.setPosixFilePermissions(partial, PosixFilePermissions.fromString("rwx------"));
            // Unlike a rename, a link never replaces a file that another JVM is already running.
            Files.createLink(program, partial);
        } catch (IOException error) {
            if (!Files.isExecutable(program)) {
                throw error;
            }
        } finally {
            Files.deleteIfExists(partial);
        }
    }
}

package raftsman.junit;

import static org.junit.platform.commons.support.AnnotationSupport.findRepeatableAnnotations;

import java.util.Arrays;
import org.junit.jupiter.api.extension.ExtendWith;

/** Recognizes Spring tests without depending on Spring. */
final class Spring {
    private static final String EXTENSION = "org.springframework.test.context.junit.jupiter.SpringExtension";
    private static final String DIRTIES_CONTEXT = "org.springframework.test.annotation.DirtiesContext";

    private Spring() {}

    /** Whether Spring keeps the application context of a test class, and its Kafka clients, for later classes. */
    static boolean cachesContextOf(Class<?> test) {
        boolean isSpringTest = findRepeatableAnnotations(test, ExtendWith.class).stream()
                .flatMap(annotation -> Arrays.stream(annotation.value()))
                .anyMatch(extension -> extension.getName().equals(EXTENSION));
        boolean discardsContext = Arrays.stream(test.getAnnotations())
                .anyMatch(annotation -> annotation.annotationType().getName().equals(DIRTIES_CONTEXT));
        return isSpringTest && !discardsContext;
    }
}

import java.util.List;

/** A member of a group that reads all the time. */
interface Reader {
    List<String> TOPICS = List.of(Writers.EVENTS, Writers.HISTORY);

    String group();

    /** Whether the group has got, and committed or acknowledged, the records with these values. */
    boolean hasFinished(List<String> values);
}

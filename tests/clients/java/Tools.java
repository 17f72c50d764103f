import java.io.ByteArrayInputStream;
import java.io.ByteArrayOutputStream;
import java.io.OutputStream;
import java.io.PrintStream;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Runs many of Kafka's command-line tools in one JVM, and prints what they say.
 *
 * <p>The first argument is a transcript: a file with commands, each after {@code $ }, and with what they print. The
 * output is the same transcript with what they print now. Values that differ from run to run are replaced by their names. The
 * second argument is a directory for files, which commands call {@code $HOME}.
 */
public final class Tools {
    private static final Map<String, String> CLASSES = new HashMap<>();

    static {
        String[] tools = {
            "kafka-topics TopicCommand", "kafka-configs ConfigCommand",
            "kafka-consumer-groups consumer.group.ConsumerGroupCommand", "kafka-groups GroupsCommand",
            "kafka-share-groups consumer.group.ShareGroupCommand", "kafka-streams-groups streams.StreamsGroupCommand",
            "kafka-get-offsets GetOffsetShell", "kafka-delete-records DeleteRecordsCommand",
            "kafka-log-dirs LogDirsCommand", "kafka-cluster ClusterTool", "kafka-features FeatureCommand",
            "kafka-metadata-quorum MetadataQuorumCommand", "kafka-broker-api-versions BrokerApiVersionsCommand",
            "kafka-leader-election LeaderElectionCommand", "kafka-acls AclCommand",
            "kafka-reassign-partitions reassign.ReassignPartitionsCommand",
            "kafka-client-metrics ClientMetricsCommand", "kafka-transactions TransactionsCommand",
            "kafka-verifiable-producer VerifiableProducer", "kafka-verifiable-consumer VerifiableConsumer",
            "kafka-console-producer ConsoleProducer", "kafka-console-consumer consumer.ConsoleConsumer",
            "kafka-console-share-consumer consumer.ConsoleShareConsumer",
            "kafka-producer-perf-test ProducerPerformance", "kafka-consumer-perf-test ConsumerPerformance",
            "kafka-e2e-latency EndToEndLatency", "kafka-streams-application-reset StreamsResetter",
        };
        for (String tool : tools) {
            String[] names = tool.split(" ");
            CLASSES.put(names[0], "org.apache.kafka.tools." + names[1]);
        }
    }

    private final String bootstrap;
    private final Path home;
    private final PrintStream stdout = System.out;
    private final Switch output = new Switch();
    private final Map<String, Member> members = new HashMap<>();
    private final List<Runnable> hooks = new ArrayList<>();
    private Ended ended;

    private Tools(String bootstrap, Path home) {
        this.bootstrap = bootstrap;
        this.home = home;
    }

    public static void main(String[] arguments) throws Exception {
        Tools tools = new Tools(System.getenv("BOOTSTRAP"), Path.of(arguments[1]));
        PrintStream all = new PrintStream(tools.output, true);
        System.setOut(all);
        System.setErr(all);
        exits("setExitProcedure", (proxy, method, values) -> tools.end((int) values[0], (String) values[1]));
        exits("setHaltProcedure", (proxy, method, values) -> tools.end((int) values[0], (String) values[1]));
        exits("setShutdownHookAdder", (proxy, method, values) -> tools.hooks.add((Runnable) values[1]));
        for (String line : Files.readAllLines(Path.of(arguments[0]))) {
            if (line.startsWith("#")) tools.stdout.println(line);
            if (line.startsWith("$ ")) tools.run(line);
        }
        tools.stdout.flush();
        Runtime.getRuntime().halt(0);
    }

    /** Replaces what a tool calls to end the process. Kafka 4.4 has moved that class. */
    private static void exits(String setter, InvocationHandler handler) throws Exception {
        Class<?> exit;
        try {
            exit = Class.forName("org.apache.kafka.common.utils.internals.Exit");
        } catch (ClassNotFoundException older) {
            exit = Class.forName("org.apache.kafka.common.utils.Exit");
        }
        for (Method method : exit.getMethods()) {
            if (!method.getName().equals(setter)) continue;
            Class<?> type = method.getParameterTypes()[0];
            method.invoke(null, Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
        }
    }

    /** Some tools catch all errors and print them, even this one. So the first call counts, and silences the tool. */
    private Object end(int status, String message) {
        if (ended == null) {
            if (message != null) System.out.println(message);
            ended = new Ended(status);
            output.target = OutputStream.nullOutputStream();
        }
        throw ended;
    }

    private void run(String line) throws Exception {
        stdout.println(line);
        List<String> words = words(line.substring(2).replace("$HOME", home.toString()));
        ByteArrayOutputStream said = new ByteArrayOutputStream();
        output.target = said;
        String input = redirection(words, "<<<");
        String file = redirection(words, ">");
        System.setIn(new ByteArrayInputStream((input == null ? "" : input + "\n").getBytes(StandardCharsets.UTF_8)));
        ended = null;
        try {
            command(words);
        } catch (Throwable error) {
            if (ended == null) error.printStackTrace();
        }
        // For instance, the console producer sends its last records here.
        output.target = said;
        hooks.forEach(Runnable::run);
        hooks.clear();
        output.target = OutputStream.nullOutputStream();
        String text = said.toString(StandardCharsets.UTF_8);
        if (file != null) Files.writeString(Path.of(file), text);
        else if (!normal(text).isEmpty()) stdout.println(normal(text));
        if (ended != null && ended.status != 0) stdout.println("[" + ended.status + "]");
        stdout.flush();
    }

    private void command(List<String> words) throws Exception {
        String name = words.remove(0);
        switch (name) {
            case "echo": System.out.println(String.join(" ", words)); return;
            case "join": members.put(words.get(0), new Member(words)); return;
            case "leave": members.remove(words.get(0)).leave(); return;
            default:
        }
        // kafka-cluster wants the address after its sub-command, and the others before theirs.
        if (name.equals("kafka-e2e-latency")) words.add(0, bootstrap);
        else words.addAll(name.equals("kafka-cluster") ? words.size() : 0, List.of("--bootstrap-server", bootstrap));
        toolClass(name).getMethod("main", String[].class).invoke(null, (Object) words.toArray(new String[0]));
    }

    private static Class<?> toolClass(String name) throws ClassNotFoundException {
        try {
            return Class.forName(CLASSES.get(name));
        } catch (ClassNotFoundException older) {
            return Class.forName("kafka.admin.ConfigCommand"); // Before Kafka 4.4.
        }
    }

    private static String redirection(List<String> words, String mark) {
        int at = words.indexOf(mark);
        if (at < 0) return null;
        words.remove(at);
        return words.remove(at);
    }

    /** Splits a line like a shell, with single quotes only. */
    private static List<String> words(String line) {
        List<String> words = new ArrayList<>();
        Matcher word = Pattern.compile("(?:'[^']*'|[^\\s'])+").matcher(line);
        while (word.find()) words.add(word.group().replace("'", "").replace("\\n", "\n").replace("\\t", "\t"));
        return words;
    }

    private String normal(String text) {
        return text.replace(home.toString(), "HOME").replace(bootstrap, "BROKER")
            .replaceAll("console-consumer-\\d+", "console-consumer-N")
            .replaceAll("\"/[^\"]*/data\"", "\"DATA\"")
            .replaceAll("\"size\":\\d+", "\"size\":N")
            .replaceAll("\\b[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\\b", "UUID")
            .replaceAll("(?<![A-Za-z0-9_.-])[A-Za-z0-9_-]{22}(?![A-Za-z0-9_.-])", "ID")
            .replaceAll("\\b1[78]\\d{11}\\b", "TIME")
            .replaceAll("\\b20\\d\\d-\\d\\d-\\d\\d[T ]\\d\\d:\\d\\d:\\d\\d[.:,]\\d+", "DATE")
            // The lines of a stack trace.
            .replaceAll("(?m)^\\s+(at |\\.\\.\\. ).*$", "")
            .replaceAll("[ \\t]+", " ").replaceAll("(?m) $", "").replaceAll("\n+", "\n").replaceAll("^\n|\n$", "")
            .replace(bootstrap.replace(':', ' '), "BROKER");
    }

    private static final class Ended extends Error {
        final int status;

        Ended(int status) {
            super(null, null, false, false);
            this.status = status;
        }
    }

    private static final class Switch extends OutputStream {
        volatile OutputStream target = OutputStream.nullOutputStream();

        @Override public void write(int b) throws java.io.IOException { target.write(b); }
        @Override public void write(byte[] b, int from, int n) throws java.io.IOException { target.write(b, from, n); }
    }

    /** A consumer that reads all records, commits, and stays in its group until it is told to leave. */
    private final class Member {
        final KafkaConsumer<String, String> consumer;
        final Thread thread;

        /** NAME GROUP TOPICS [PROPERTY=VALUE...] */
        Member(List<String> words) throws InterruptedException {
            Properties properties = new Properties();
            properties.put("bootstrap.servers", bootstrap);
            properties.put("client.id", words.get(0));
            properties.put("group.id", words.get(1));
            properties.put("auto.offset.reset", "earliest");
            properties.put("enable.auto.commit", "false");
            for (String word : words.subList(3, words.size())) properties.put(word.split("=")[0], word.split("=")[1]);
            consumer = new KafkaConsumer<>(properties, new StringDeserializer(), new StringDeserializer());
            consumer.subscribe(List.of(words.get(2).split(",")));
            CountDownLatch ready = new CountDownLatch(1);
            thread = new Thread(() -> consume(ready));
            thread.start();
            if (!ready.await(30, TimeUnit.SECONDS)) System.out.println("no assignment");
        }

        private void consume(CountDownLatch ready) {
            try {
                while (true) {
                    consumer.poll(Duration.ofMillis(500));
                    consumer.commitSync();
                    if (ready.getCount() > 0 && hasCommittedAll()) ready.countDown();
                }
            } catch (WakeupException told) {
                consumer.close();
            }
        }

        /** An empty poll does not show this: it may end before the first fetch. */
        private boolean hasCommittedAll() {
            var ends = consumer.endOffsets(consumer.assignment());
            var committed = consumer.committed(consumer.assignment());
            return !ends.isEmpty() && ends.keySet().stream()
                .allMatch(it -> committed.get(it) != null && committed.get(it).offset() == ends.get(it));
        }

        void leave() throws Exception {
            consumer.wakeup();
            thread.join();
        }
    }
}

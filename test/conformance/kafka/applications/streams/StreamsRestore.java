import java.util.HashMap;
import java.util.Map;
import java.util.Properties;
import java.util.Scanner;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.atomic.AtomicReference;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.IntegerSerializer;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StoreQueryParameters;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.processor.StateRestoreListener;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.KeyValueIterator;
import org.apache.kafka.streams.state.KeyValueStore;
import org.apache.kafka.streams.state.QueryableStoreTypes;
import org.apache.kafka.streams.state.ReadOnlyKeyValueStore;
import org.apache.kafka.streams.state.Stores;

/**
 * A Kafka Streams application with a large table in RocksDB, and its inputs.
 *
 *   StreamsRestore produce BOOTSTRAP KEYS ROUNDS
 *   StreamsRestore run BOOTSTRAP APPLICATION GUARANTEE STATE_FOLDER KEYS ROUNDS [CHANGELOG_CONFIG=VALUE ...]
 *
 * Each round updates every key once, in mixed order: by a number, or by deleting it (one in five). An input stands for the updates of 100 keys, so that filling the table
 * costs little beside its changelog. The table has for each key how many updates it had since it was last deleted, their sum, and the last one.
 *
 * `run` prints "inputs COUNT" while there are new ones, and when it is running "running MS RESTORED_RECORDS READ_BYTES CPU_MS": since its start, what the restore consumer
 * has read, and the CPU time of the process. Each line on stdin is answered by "table RIGHT WRONG RETURNED MISSING", which compares the table with the one that all updates make. The end of stdin closes the
 * application.
 */
public final class StreamsRestore {
    private static final String STORE = "table";
    private static final int KEYS_OF_INPUT = 100;
    private static final int KEY_STEP = 7_368_787;

    public static void main(String[] args) throws Exception {
        switch (args[0]) {
            case "produce" -> produce(args[1], Integer.parseInt(args[2]), Integer.parseInt(args[3]));
            case "run" -> run(args);
            default -> throw new IllegalArgumentException(args[0]);
        }
    }

    private static String keyOf(int number) {
        return "key-" + number;
    }

    /** Null: the key is deleted. */
    private static String update(int number, int round, String total) {
        if (Math.floorMod(mix(number) + round, 5L) == 0) return null;
        long value = mix((long) round << 32 | number) >>> 8;
        String[] words = total == null ? new String[] {"0", "0"} : total.split(" ");
        return (Long.parseLong(words[0]) + 1) + " " + (Long.parseLong(words[1]) + value) + " " + value;
    }

    /** The last step of splitmix64. */
    private static long mix(long value) {
        long mixed = (value ^ (value >>> 30)) * 0xbf58476d1ce4e5b9L;
        mixed = (mixed ^ (mixed >>> 27)) * 0x94d049bb133111ebL;
        return mixed ^ (mixed >>> 31);
    }

    private static void produce(String bootstrap, int keys, int rounds) throws Exception {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", bootstrap);
        settings.put("key.serializer", IntegerSerializer.class.getName());
        settings.put("value.serializer", IntegerSerializer.class.getName());
        AtomicReference<Exception> failure = new AtomicReference<>();
        try (KafkaProducer<Integer, Integer> producer = new KafkaProducer<>(settings)) {
            for (int round = 0; round < rounds; round++) {
                for (int first = 0; first < keys; first += KEYS_OF_INPUT) {
                    producer.send(new ProducerRecord<>("in", first, round), (metadata, error) -> {
                        if (error != null) failure.set(error);
                    });
                }
            }
        }
        if (failure.get() != null) throw failure.get();
    }

    /** Takes an input: its key is the first of KEYS_OF_INPUT places in the mixed order, its value the round. */
    private static final class Updater implements Processor<Integer, Integer, Void, Void> {
        private final int keys;
        private final AtomicLong inputs;
        private KeyValueStore<String, String> table;

        Updater(int keys, AtomicLong inputs) {
            this.keys = keys;
            this.inputs = inputs;
        }

        @Override
        public void init(ProcessorContext<Void, Void> context) {
            table = context.getStateStore(STORE);
        }

        @Override
        public void process(Record<Integer, Integer> input) {
            for (long place = input.key(); place < Math.min(input.key() + KEYS_OF_INPUT, keys); place++) {
                int number = (int) (place * KEY_STEP % keys);
                String key = keyOf(number);
                table.put(key, update(number, input.value(), table.get(key)));
            }
            inputs.incrementAndGet();
        }
    }

    private static void run(String[] args) throws Exception {
        int keys = Integer.parseInt(args[5]);
        int rounds = Integer.parseInt(args[6]);
        Map<String, String> changelogConfigs = new HashMap<>();
        for (int index = 7; index < args.length; index++) {
            String[] pair = args[index].split("=", 2);
            changelogConfigs.put(pair[0], pair[1]);
        }
        Properties settings = new Properties();
        settings.put("bootstrap.servers", args[1]);
        settings.put("application.id", args[2]);
        settings.put("processing.guarantee", args[3]);
        settings.put("state.dir", args[4]);
        settings.put("replication.factor", "1");
        settings.put("consumer.auto.offset.reset", "earliest");
        // A new start does not wait until the session of the one before has ended.
        settings.put("consumer.group.instance.id", "one");

        AtomicLong inputs = new AtomicLong();
        StreamsBuilder builder = new StreamsBuilder();
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore(STORE), Serdes.String(), Serdes.String())
                .withLoggingEnabled(changelogConfigs));
        builder.stream("in", Consumed.with(Serdes.Integer(), Serdes.Integer())).process(() -> new Updater(keys, inputs), STORE);
        try (KafkaStreams streams = new KafkaStreams(builder.build(), settings)) {
            RestoreCount restored = new RestoreCount();
            streams.setGlobalStateRestoreListener(restored);
            long begin = System.nanoTime();
            streams.setStateListener((now, before) -> {
                if (now == KafkaStreams.State.ERROR) Runtime.getRuntime().halt(1);
                if (now == KafkaStreams.State.RUNNING) {
                    long cpuMs = ProcessHandle.current().info().totalCpuDuration().orElseThrow().toMillis();
                    print("running " + (System.nanoTime() - begin) / 1_000_000 + " " + restored.records + " " + countRestoreBytes(streams) + " " + cpuMs);
                }
            });
            streams.start();
            Thread teller = new Thread(() -> tell(inputs));
            teller.setDaemon(true);
            teller.start();
            for (Scanner questions = new Scanner(System.in); questions.hasNextLine(); questions.nextLine()) compare(streams, keys, rounds);
        }
    }

    private static void tell(AtomicLong inputs) {
        try {
            for (long told = -1;; Thread.sleep(100)) {
                long count = inputs.get();
                if (count != told) print("inputs " + count);
                told = count;
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    private static long countRestoreBytes(KafkaStreams streams) {
        return streams.metrics().values().stream()
                .filter(metric -> metric.metricName().name().equals("incoming-byte-total") && metric.metricName().group().equals("consumer-metrics"))
                .filter(metric -> metric.metricName().tags().getOrDefault("client-id", "").endsWith("-restore-consumer"))
                .mapToLong(metric -> ((Double) metric.metricValue()).longValue())
                .sum();
    }

    private static void compare(KafkaStreams streams, int keys, int rounds) {
        ReadOnlyKeyValueStore<String, String> table = streams.store(StoreQueryParameters.fromNameAndType(STORE, QueryableStoreTypes.keyValueStore()));
        int right = 0;
        int wrong = 0;
        int returned = 0;
        try (KeyValueIterator<String, String> all = table.all()) {
            while (all.hasNext()) {
                var entry = all.next();
                String expected = expect(Integer.parseInt(entry.key.substring(4)), rounds);
                if (expected == null) returned++;
                else if (expected.equals(entry.value)) right++;
                else wrong++;
            }
        }
        int all = 0;
        for (int number = 0; number < keys; number++) if (expect(number, rounds) != null) all++;
        print("table " + right + " " + wrong + " " + returned + " " + (all - right - wrong));
    }

    /** Null: the key was deleted last. */
    private static String expect(int number, int rounds) {
        String total = null;
        for (int round = 0; round < rounds; round++) total = update(number, round, total);
        return total;
    }

    private static synchronized void print(String line) {
        System.out.println(line);
        System.out.flush();
    }

    private static final class RestoreCount implements StateRestoreListener {
        private final AtomicLong records = new AtomicLong();

        @Override
        public void onRestoreStart(TopicPartition partition, String store, long start, long end) {}

        @Override
        public void onBatchRestored(TopicPartition partition, String store, long end, long count) {
            records.addAndGet(count);
        }

        @Override
        public void onRestoreEnd(TopicPartition partition, String store, long total) {}
    }
}

import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.shaded.org.apache.avro.generic.GenericDatumReader;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.*;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.*;

/**
 * SharedReaders BOOTSTRAP REGISTRY USER TOPIC STATE_FOLDER: a consumer and a Streams application for each group protocol. Each prints
 * "NAME read JSON" and "NAME failed ERROR". The password is the user's name. Streams also writes to the topic `copies`, with exactly-once.
 */
public final class SharedReaders {
    public static void main(String[] args) {
        String user = args[2], topic = args[3];
        String login = Base64.getEncoder().encodeToString((user + ":" + user).getBytes(StandardCharsets.UTF_8));
        Map<String, Object> common = Map.of(
            "bootstrap.servers", args[0], "auto.offset.reset", "earliest", "security.protocol", "SASL_PLAINTEXT", "sasl.mechanism", "PLAIN",
            "sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"" + user + "\" password=\"" + user + "\";");
        for (String protocol : List.of("classic", "consumer"))
            new Thread(() -> consume("java-" + protocol, protocol, common, topic, decodeBy(args[1], login))).start();
        for (String protocol : List.of("classic", "streams"))
            stream("streams-" + protocol, protocol, common, topic, decodeBy(args[1], login), args[4]);
    }

    /** Maven Central lacks KafkaAvroDeserializer. This makes the same call to Confluent's client. */
    private static Deserializer<String> decodeBy(String url, String login) {
        var registry = new CachedSchemaRegistryClient(url, 100, Map.<String, Object>of(), Map.of("Authorization", "Basic " + login));
        return (topic, bytes) -> {
            try {
                var schema = (AvroSchema) registry.getSchemaBySubjectAndId(topic + "-value", ByteBuffer.wrap(bytes).getInt(1));
                var decoder = DecoderFactory.get().binaryDecoder(bytes, 5, bytes.length - 5, null);
                return new GenericDatumReader<Object>(schema.rawSchema()).read(null, decoder).toString();
            } catch (Exception error) {
                throw new IllegalStateException(error);
            }
        };
    }

    private static void consume(String name, String protocol, Map<String, Object> common, String topic, Deserializer<String> values) {
        var settings = new HashMap<>(common);
        settings.putAll(Map.of("group.id", name, "group.protocol", protocol, "client.id", name));
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), values)) {
            consumer.subscribe(List.of(topic));
            while (true) for (var record : consumer.poll(Duration.ofMillis(200))) System.out.println(name + " read " + record.value());
        } catch (RuntimeException error) {
            report(name, error);
        }
    }

    private static void stream(String name, String protocol, Map<String, Object> common, String topic, Deserializer<String> values, String folder) {
        var settings = new Properties();
        settings.putAll(common);
        settings.putAll(Map.of("application.id", name, "group.protocol", protocol, "state.dir", folder, "processing.guarantee", "exactly_once_v2"));
        var builder = new StreamsBuilder();
        builder.stream(topic, Consumed.with(Serdes.String(), Serdes.serdeFrom(new StringSerializer(), values)))
            .peek((key, value) -> System.out.println(name + " read " + value))
            .to("copies", Produced.with(Serdes.String(), Serdes.String()));
        var streams = new KafkaStreams(builder.build(), settings);
        streams.setUncaughtExceptionHandler(error -> {
            report(name, error);
            return StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        streams.start();
    }

    private static void report(String name, Throwable error) {
        while (error.getCause() != null) error = error.getCause();
        System.out.println(name + " failed " + error);
    }
}

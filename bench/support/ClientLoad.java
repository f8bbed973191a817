import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** The loads of send-load.mjs and consume-load.mjs with Kafka's own client. Its first argument is "send" or "consume". */
public class ClientLoad {
  record Mark(long nanos, long cpuNanos) {
    static Mark now() {
      return new Mark(System.nanoTime(), ProcessHandle.current().info().totalCpuDuration().orElseThrow().toNanos());
    }

    double secondsAgo() {
      return (System.nanoTime() - nanos) / 1e9;
    }

    String report(long records) {
      return "{\"rate\":" + records / secondsAgo() + ",\"cpuMicros\":" + (now().cpuNanos - cpuNanos) / 1e3 / records + "}";
    }
  }

  public static void main(String[] args) throws Exception {
    String address = args[1], topic = args[2];
    double seconds = Double.parseDouble(args[3]);
    List<String> rest = List.of(args).subList(4, args.length);
    List<String> loads =
        args[0].equals("send") ? send(address, topic, seconds, rest) : List.of(consume(address, topic, seconds, Long.parseLong(rest.get(0))));
    String peak = Files.readAllLines(Path.of("/proc/self/status")).stream().filter(line -> line.startsWith("VmHWM")).findAny().orElseThrow();
    System.out.println("{\"loads\":" + loads + ",\"peakBytes\":" + 1024 * Long.parseLong(peak.replaceAll("\\D", "")) + "}");
  }

  static List<String> send(String address, String topic, double seconds, List<String> shapes) throws Exception {
    // With the defaults, 5 ms and 16 KiB, each caller would mostly wait.
    Map<String, Object> settings = Map.of("bootstrap.servers", address, "linger.ms", 0, "batch.size", 131_072);
    List<String> loads = new ArrayList<>();
    try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
      producer.send(new ProducerRecord<>(topic, new byte[100])).get();
      for (String shape : shapes) {
        String[] parts = shape.split("x");
        int callers = Integer.parseInt(parts[0]), count = Integer.parseInt(parts[1]);
        if (parts.length == 3) {
          loads.add(measure(producer, topic, callers, count, Double.POSITIVE_INFINITY, Long.parseLong(parts[2])));
          continue;
        }
        measure(producer, topic, callers, count, seconds / 2, Long.MAX_VALUE);
        loads.add(measure(producer, topic, callers, count, seconds, Long.MAX_VALUE));
      }
    }
    return loads;
  }

  /** One thread acts for all callers: it sends `count` more records whenever as many were acknowledged. */
  static String measure(KafkaProducer<byte[], byte[]> producer, String topic, int callers, int count, double seconds, long total)
      throws Exception {
    var outcomes = new LinkedBlockingQueue<Object>();
    byte[] value = new byte[100];
    Mark start = Mark.now();
    long sent = 0, acknowledged = 0;
    do {
      while (sent - acknowledged < callers * count && start.secondsAgo() < seconds && sent < total)
        for (int n = 0; n < count; n++, sent++)
          producer.send(new ProducerRecord<>(topic, value), (metadata, error) -> outcomes.add(error == null ? metadata : error));
      for (int n = 0; n < count && acknowledged < sent; n++, acknowledged++) if (outcomes.take() instanceof Exception error) throw error;
    } while (acknowledged < sent || (start.secondsAgo() < seconds && sent < total));
    return start.report(sent);
  }

  static String consume(String address, String topic, double seconds, long total) {
    Map<String, Object> settings = Map.of("bootstrap.servers", address, "group.id", UUID.randomUUID().toString(), "auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.subscribe(List.of(topic));
      long seen = 0, warmUp = total / 10;
      Mark start = null;
      while (seen < total && (start == null || start.secondsAgo() < seconds))
        for (var record : consumer.poll(Duration.ofSeconds(1))) {
          if (record.value().length != 100) throw new IllegalStateException("Record " + seen + " has " + record.value().length + " bytes");
          if (++seen == warmUp) start = Mark.now();
        }
      return start.report(seen - warmUp);
    }
  }
}

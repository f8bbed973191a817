import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/**
 * Clients ROLE BOOTSTRAP RUN: a producer or a group member, which completes its work after SIGTERM. It prints each record that is
 * acknowledged or read. RUN makes the keys of this process unique, and seeds its choices.
 */
public class Clients {
  private static final int PATIENCE_MS = 180_000;
  private static final int PACE_MS = 200;
  private static final int PARTITIONS = 3;
  private static volatile boolean isStopping = false;

  public static void main(String[] args) {
    Properties settings = new Properties();
    settings.put("bootstrap.servers", args[1]);
    CompletableFuture<Void> ended = new CompletableFuture<>();
    Runtime.getRuntime().addShutdownHook(new Thread(() -> {
      isStopping = true;
      ended.join();
    }));
    try {
      switch (args[0]) {
        case "transactions" -> transact(settings, args[2]);
        case "producer" -> produce(settings, args[2]);
        case "java-group" -> consume(settings, args[0]);
        default -> throw new IllegalArgumentException("There is no role " + args[0]);
      }
    } catch (Exception error) {
      fail(error);
    }
    ended.complete(null);
  }

  private static void transact(Properties settings, String run) throws InterruptedException {
    Random random = new Random(run.hashCode());
    settings.put("transactional.id", "shop");
    settings.put("transaction.timeout.ms", PATIENCE_MS);
    // kafkajs has no other codec.
    settings.put("compression.type", "gzip");
    try (var producer = producer(settings)) {
      producer.initTransactions();
      for (int next = 0; !isStopping; Thread.sleep(PACE_MS)) {
        List<ProducerRecord<String, String>> records = new ArrayList<>();
        for (int left = 1 + random.nextInt(8); left > 0; left--) {
          String id = run + "-" + next++;
          records.add(record("orders", random.nextInt(PARTITIONS), id, "w" + random.nextInt(20) + " w" + random.nextInt(20)));
          int item = random.nextInt(60);
          records.add(record("prices", item % PARTITIONS, "item-" + item, random.nextInt(5) == 0 ? null : id));
        }
        producer.beginTransaction();
        try {
          records.forEach(producer::send);
          // An abort would drop the records that are not sent yet.
          producer.flush();
          if (random.nextInt(4) == 0) producer.abortTransaction();
          else {
            producer.commitTransaction();
            records.forEach(Clients::print);
          }
        } catch (KafkaException error) {
          error.printStackTrace();
          // This throws if the outcome of the commit is unknown.
          producer.abortTransaction();
        }
      }
    }
  }

  private static void produce(Properties settings, String run) throws InterruptedException {
    // Records are printed in the order of sending, because a batch that is retried can be acknowledged after later ones.
    CompletableFuture<Void> printed = CompletableFuture.completedFuture(null);
    try (var producer = producer(settings)) {
      for (int next = 0; !isStopping; Thread.sleep(PACE_MS))
        for (int at = 0; at < 2 * PARTITIONS; at++) {
          var record = record("events", at % PARTITIONS, run + "-" + next++, "event");
          CompletableFuture<Void> acknowledged = new CompletableFuture<>();
          printed = printed.runAfterBoth(acknowledged, () -> print(record));
          producer.send(record, (stored, error) -> {
            if (error == null) acknowledged.complete(null);
            else fail(error);
          });
        }
    }
  }

  private static void consume(Properties settings, String group) {
    settings.put("group.id", group);
    settings.put("isolation.level", "read_committed");
    settings.put("auto.offset.reset", "earliest");
    settings.put("auto.commit.interval.ms", 1_000);
    try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("orders", "events"));
      while (!isStopping)
        for (var record : consumer.poll(Duration.ofMillis(PACE_MS))) print(record.topic(), record.partition(), record.key(), record.value());
      consumer.commitSync();
    }
  }

  private static KafkaProducer<String, String> producer(Properties settings) {
    settings.put("max.block.ms", PATIENCE_MS);
    settings.put("delivery.timeout.ms", PATIENCE_MS);
    return new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer());
  }

  private static ProducerRecord<String, String> record(String topic, int partition, String key, String value) {
    var record = new ProducerRecord<>(topic, partition, key, value);
    record.headers().add("trace", key.getBytes()).add("empty", null);
    return record;
  }

  private static void print(ProducerRecord<String, String> record) {
    print(record.topic(), record.partition(), record.key(), record.value());
  }

  private static void print(String topic, int partition, String key, String value) {
    System.out.println(String.join("\t", "record", topic, String.valueOf(partition), key) + (value == null ? "" : "\t" + value));
  }

  private static void fail(Exception error) {
    error.printStackTrace();
    // System.exit would wait for the shutdown hook, and that for this thread.
    Runtime.getRuntime().halt(1);
  }
}

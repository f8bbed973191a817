import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/** The load of handler-load.ts with Kafka's own consumer. Arguments: ADDRESS TOPIC HANDLER_MS SECONDS RECORDS. */
public class HandlerLoad implements ConsumerRebalanceListener {
  long startedNanos, handled;

  void main(String[] args) throws InterruptedException {
    long handlerMs = Long.parseLong(args[2]), records = Long.parseLong(args[4]);
    double seconds = Double.parseDouble(args[3]);
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", UUID.randomUUID().toString(), "auto.offset.reset", "earliest");
    var consumer = new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    consumer.subscribe(List.of(args[1]), this);
    while (true)
      for (var _ : consumer.poll(Duration.ofSeconds(1))) {
        if (handled == 0) IO.println("first record");
        if (handlerMs > 0) Thread.sleep(handlerMs);
        double elapsedSeconds = (System.nanoTime() - startedNanos) / 1e9;
        if (++handled < records && elapsedSeconds < seconds) continue;
        IO.println(handled / elapsedSeconds);
        System.exit(0);
      }
  }

  /** The time counts from the end of the group's join. */
  @Override
  public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
    if (handled == 0) startedNanos = System.nanoTime();
  }

  @Override
  public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
}

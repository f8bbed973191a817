import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/**
 * Exchange.java BOOTSTRAP FROM TO COUNT: reads COUNT records of the topic FROM, and writes each to the topic TO, compressed with the codec
 * that its header "codec" names. Java's partitioner chooses the partitions.
 */
public class Exchange {
  public static void main(String[] args) throws Exception {
    String bootstrap = args[0], from = args[1], to = args[2];
    int count = Integer.parseInt(args[3]);
    var records = new ArrayList<ProducerRecord<byte[], byte[]>>();
    Map<String, Object> reading = Map.of("bootstrap.servers", bootstrap, "auto.offset.reset", "earliest");
    try (var consumer = new KafkaConsumer<>(reading, new ByteArrayDeserializer(), new ByteArrayDeserializer())) {
      consumer.assign(consumer.partitionsFor(from).stream().map(each -> new TopicPartition(from, each.partition())).toList());
      while (records.size() < count)
        for (var record : consumer.poll(Duration.ofSeconds(1)))
          records.add(new ProducerRecord<>(to, null, record.timestamp(), record.key(), record.value(), record.headers()));
    }
    for (String codec : List.of("none", "gzip", "snappy", "lz4", "zstd")) {
      Map<String, Object> writing = Map.of("bootstrap.servers", bootstrap, "compression.type", codec, "batch.size", 500_000, "linger.ms", 100);
      try (var producer = new KafkaProducer<>(writing, new ByteArraySerializer(), new ByteArraySerializer())) {
        var sends = records.stream().filter(each -> codec.equals(new String(each.headers().lastHeader("codec").value(), UTF_8))).map(producer::send).toList();
        for (var send : sends) send.get();
      }
    }
  }
}

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerGroupMetadata;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringSerializer;

/** Takes the steps of producers.ts with Java's producer. */
public class Steps {
  public static void main(String[] args) throws Exception {
    String name = args[1];
    ObjectMapper json = new ObjectMapper();
    Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "transactional.id", name);
    try (KafkaProducer<String, String> producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
      producer.initTransactions();
      BufferedReader lines = new BufferedReader(new InputStreamReader(System.in));
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        JsonNode step = json.readTree(line);
        switch (step.get("op").asText()) {
          case "begin" -> producer.beginTransaction();
          case "write" -> producer.send(new ProducerRecord<>(name, step.get("partition").asInt(), null, step.get("value").asText())).get();
          case "offset" -> producer.sendOffsetsToTransaction(
              Map.of(new TopicPartition(name, 0), new OffsetAndMetadata(step.get("offset").asLong())), new ConsumerGroupMetadata(name + "-group"));
          case "commit" -> producer.commitTransaction();
          default -> producer.abortTransaction();
        }
        System.out.println("{}");
      }
    }
  }
}

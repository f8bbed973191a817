"""Takes the steps of producers.ts with librdkafka."""

import json
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

bootstrap, name = sys.argv[1:]
consumer = Consumer({"group.id": f"{name}-group"})
group = consumer.consumer_group_metadata()
consumer.close()
producer = Producer({"bootstrap.servers": bootstrap, "transactional.id": name})
producer.init_transactions()
for line in sys.stdin:
    step = json.loads(line)
    if step["op"] == "begin":
        producer.begin_transaction()
    elif step["op"] == "write":
        producer.produce(name, step["value"], partition=step["partition"])
        producer.flush()
    elif step["op"] == "offset":
        producer.send_offsets_to_transaction([TopicPartition(name, 0, step["offset"])], group)
    elif step["op"] == "commit":
        producer.commit_transaction()
    else:
        producer.abort_transaction()
    print("{}", flush=True)

"""A member of a group that prints "PARTITION OFFSET" for each record it reads, until SIGTERM lets it leave.

member.py librdkafka|kafka-python|aiokafka BOOTSTRAP GROUP TOPIC [SETTINGS as JSON]
"""

import asyncio
import json
import signal
import sys

client, bootstrap, group, topic = sys.argv[1:5]
settings = json.loads(sys.argv[5]) if len(sys.argv) > 5 else {}
leaving = False


def leave(*_):
    global leaving
    leaving = True


def say(partition, offset):
    print(partition, offset, flush=True)


def librdkafka():
    from confluent_kafka import Consumer

    base = {"bootstrap.servers": bootstrap, "group.id": group, "auto.offset.reset": "earliest"}
    consumer = Consumer({**base, **settings})
    consumer.subscribe([topic])
    while not leaving:
        message = consumer.poll(0.2)
        if message is None:
            continue
        if message.error():
            print(message.error(), file=sys.stderr)
        else:
            say(message.partition(), message.offset())
    consumer.close()


def kafka_python():
    from kafka import KafkaConsumer
    from kafka.errors import KafkaConnectionError

    base = {"bootstrap_servers": bootstrap.split(","), "group_id": group, "auto_offset_reset": "earliest"}
    consumer = KafkaConsumer(topic, **{**base, **settings})
    while not leaving:
        try:
            polled = consumer.poll(200)
        except KafkaConnectionError as error:
            # kafka-python raises this if it picks a dead broker twice in a row while it looks for the coordinator.
            print(error, file=sys.stderr)
            continue
        for records in polled.values():
            for record in records:
                say(record.partition, record.offset)
    consumer.close()


async def aiokafka():
    from aiokafka import AIOKafkaConsumer

    base = {"bootstrap_servers": bootstrap, "group_id": group, "auto_offset_reset": "earliest"}
    consumer = AIOKafkaConsumer(topic, **{**base, **settings})
    await consumer.start()
    while not leaving:
        for records in (await consumer.getmany(timeout_ms=200)).values():
            for record in records:
                say(record.partition, record.offset)
    await consumer.stop()


signal.signal(signal.SIGTERM, leave)
if client == "aiokafka":
    asyncio.run(aiokafka())
else:
    {"librdkafka": librdkafka, "kafka-python": kafka_python}[client]()

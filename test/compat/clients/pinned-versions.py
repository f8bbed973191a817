"""Writes a record with kafka-python, reads it in a group and commits it, once for each given `api_version`. Prints the result of each.

pinned-versions.py BOOTSTRAP VERSION…
"""

import sys
from concurrent.futures import ThreadPoolExecutor

from kafka import KafkaConsumer, KafkaProducer, TopicPartition

bootstrap, *versions = sys.argv[1:]


def round_trip(version):
    name = f"pinned-{version}"
    settings = {"bootstrap_servers": bootstrap, "api_version": tuple(map(int, version.split(".")))}
    producer = KafkaProducer(**settings)
    producer.send(name, b"record", partition=0).get()
    producer.close()
    consumer = KafkaConsumer(name, group_id=name, auto_offset_reset="earliest", enable_auto_commit=False, **settings)
    value = next(consumer).value.decode()
    consumer.commit()
    print(f"{version} {value} {consumer.committed(TopicPartition(name, 0))}\n", end="", flush=True)
    consumer.close()


with ThreadPoolExecutor(len(versions)) as pool:
    list(pool.map(round_trip, versions))

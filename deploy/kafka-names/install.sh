#!/bin/sh
# Gives the image the names that compose files for Kafka use: its commands, the scripts that start a broker, and the folders on which volumes are mounted.
set -eu
here=$(dirname "$0")
chmod 755 "$here"/*.sh

mkdir -p /opt/kafka/bin /opt/bitnami/scripts/kafka /etc/kafka/docker /etc/confluent/docker
ln -s /opt/kafka /opt/bitnami/kafka
for name in kafka-topics kafka-console-producer kafka-console-consumer kafka-consumer-groups kafka-configs kafka-broker-api-versions kafka-get-offsets \
  kafka-run-class kafka-storage kafka-cluster kafka-server-start kafka-acls kafka-leader-election kafka-reassign-partitions kafka-metadata-quorum \
  kafka-delete-records kafka-log-dirs kafka-producer-perf-test kafka-consumer-perf-test kafka-transactions kafka-features \
  kafka-share-groups kafka-console-share-consumer zookeeper-server-start; do
  for place in /opt/kafka/bin /usr/bin; do
    ln -s "$here/command.sh" "$place/$name"
    ln -s "$here/command.sh" "$place/$name.sh"
  done
done
for name in cub curl nc rpk redpanda; do ln -s "$here/command.sh" "/usr/bin/$name"; done
for place in /etc/confluent/docker/run /etc/confluent/docker/launch /etc/kafka/docker/run /opt/bitnami/scripts/kafka/entrypoint.sh /opt/bitnami/scripts/kafka/run.sh; do
  ln -s "$here/start.sh" "$place"
done
# Start scripts, such as those of Testcontainers, change, read or run these. Nothing needs to be done in them.
for name in bash-config configure ensure; do
  echo '#!/bin/sh' >"/etc/confluent/docker/$name"
  chmod 755 "/etc/confluent/docker/$name"
done

# A new volume takes its owner from the folder. One that an image of Kafka has written belongs to another user, but may be written by the group root.
for folder in /var/lib/kafka/data /var/lib/redpanda/data /var/lib/zookeeper/data /bitnami/kafka /bitnami/zookeeper /kafka /tmp/kraft-combined-logs /tmp/kafka-logs; do
  mkdir -p "$folder"
  chown 1000:0 "$folder"
done
chown -R 1000:0 /var/lib/kafka /var/lib/redpanda /var/lib/zookeeper /bitnami /etc/confluent
usermod --append --groups root "$(id -un 1000)"

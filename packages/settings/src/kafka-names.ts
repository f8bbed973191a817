/**
 * The broker and controller settings of Apache Kafka 3.x and 4.x that have no effect in Ottla. A configuration that was written for Kafka
 * may contain them; each causes a warning, unless `unmetProtections` stops the start.
 */
const names = `
add.partitions.to.txn.retry.backoff.max.ms add.partitions.to.txn.retry.backoff.ms advertised.host.name advertised.port
alter.config.policy.class.name alter.log.dirs.replication.quota.window.num alter.log.dirs.replication.quota.window.size.seconds
auto.include.jmx.reporter auto.leader.rebalance.enable background.threads
broker.id broker.id.generation.enable client.quota.callback.class compression.lz4.level
control.plane.listener.name controlled.shutdown.enable controlled.shutdown.max.retries controlled.shutdown.retry.backoff.ms
controller.listener.names controller.performance.always.log.threshold.ms controller.performance.sample.period.ms
controller.quorum.append.linger.ms controller.quorum.auto.join.enable controller.quorum.bootstrap.servers
controller.quorum.election.backoff.max.ms controller.quorum.election.timeout.ms controller.quorum.fetch.timeout.ms
controller.quorum.request.timeout.ms controller.quorum.retry.backoff.ms controller.quota.window.num
controller.quota.window.size.seconds controller.socket.timeout.ms create.topic.policy.class.name delegation.token.expiry.check.interval.ms
delegation.token.expiry.time.ms delegation.token.master.key delegation.token.max.lifetime.ms delegation.token.secret.key
delete.records.purgatory.purge.interval.requests early.start.listeners eligible.leader.replicas.enable
fetch.purgatory.purge.interval.requests follower.fetch.last.tiered.offset.enable follower.replication.throttled.rate
follower.replication.throttled.replicas group.consumer.assignors
group.consumer.max.heartbeat.interval.ms group.consumer.max.session.timeout.ms
group.consumer.migration.policy group.consumer.min.heartbeat.interval.ms group.consumer.min.session.timeout.ms
group.consumer.regex.refresh.interval.ms group.coordinator.append.linger.ms
group.coordinator.new.enable group.coordinator.rebalance.protocols group.coordinator.threads group.initial.rebalance.delay.ms
group.max.session.timeout.ms group.max.size group.min.session.timeout.ms group.share.assignors
group.share.enable group.share.max.groups group.share.max.heartbeat.interval.ms
group.share.max.record.lock.duration.ms group.share.max.session.timeout.ms
group.share.min.heartbeat.interval.ms group.share.min.record.lock.duration.ms group.share.min.session.timeout.ms
group.share.persister.class.name
group.streams.heartbeat.interval.ms group.streams.max.heartbeat.interval.ms
group.streams.max.session.timeout.ms group.streams.max.size group.streams.max.standby.replicas group.streams.min.heartbeat.interval.ms
group.streams.min.session.timeout.ms group.streams.num.standby.replicas group.streams.session.timeout.ms host.name
initial.broker.registration.timeout.ms inter.broker.listener.name inter.broker.protocol.version internal.segment.bytes
kafka.metrics.polling.interval.secs kafka.metrics.reporters leader.imbalance.check.interval.seconds
leader.imbalance.per.broker.percentage leader.replication.throttled.rate leader.replication.throttled.replicas
log.cleaner.backoff.ms log.cleaner.dedupe.buffer.size
log.cleaner.enable log.cleaner.io.buffer.load.factor log.cleaner.io.buffer.size log.cleaner.io.max.bytes.per.second log.cleaner.threads
log.delete.delay.ms log.dir log.dir.failure.timeout.ms log.dirs log.flush.interval.messages
log.flush.interval.ms log.flush.offset.checkpoint.interval.ms log.flush.scheduler.interval.ms
log.flush.start.offset.checkpoint.interval.ms log.index.size.max.bytes log.initial.task.delay.ms
log.message.downconversion.enable log.message.format.version log.message.timestamp.difference.max.ms
log.preallocate log.roll.jitter.hours log.roll.jitter.ms log.segment.delete.delay.ms max.connection.creation.rate
max.connections.per.ip.overrides max.request.partition.size.limit
metadata.log.dir metadata.log.max.record.bytes.between.snapshots metadata.log.max.snapshot.interval.ms
metadata.log.segment.bytes metadata.log.segment.min.bytes metadata.log.segment.ms metadata.max.idle.interval.ms
metadata.max.retention.bytes metadata.max.retention.ms metric.reporters metrics.num.samples metrics.recording.level
metrics.sample.window.ms num.io.threads num.network.threads num.recovery.threads.per.data.dir
num.replica.alter.log.dirs.threads num.replica.fetchers offsets.commit.required.acks offsets.commit.timeout.ms
offsets.load.buffer.size offsets.topic.compression.codec offsets.topic.num.partitions offsets.topic.replication.factor
offsets.topic.segment.bytes password.encoder.cipher.algorithm password.encoder.iterations password.encoder.key.length
password.encoder.keyfactory.algorithm password.encoder.old.secret password.encoder.secret port principal.builder.class
producer.id.expiration.check.interval.ms producer.purgatory.purge.interval.requests quota.consumer.default
quota.producer.default quota.window.num quota.window.size.seconds remote.fetch.max.wait.ms
remote.list.offsets.request.timeout.ms remote.log.index.file.cache.total.size.bytes
remote.log.manager.copier.thread.pool.size remote.log.manager.copy.max.bytes.per.second remote.log.manager.copy.quota.window.num
remote.log.manager.copy.quota.window.size.seconds remote.log.manager.expiration.thread.pool.size
remote.log.manager.fetch.max.bytes.per.second remote.log.manager.fetch.quota.window.num
remote.log.manager.fetch.quota.window.size.seconds remote.log.manager.follower.thread.pool.size
remote.log.manager.task.interval.ms remote.log.manager.task.retry.backoff.max.ms remote.log.manager.task.retry.backoff.ms
remote.log.manager.task.retry.jitter remote.log.manager.thread.pool.size remote.log.metadata.custom.metadata.max.bytes
remote.log.metadata.manager.class.name remote.log.metadata.manager.class.path remote.log.metadata.manager.impl.prefix
remote.log.metadata.manager.listener.name remote.log.reader.max.pending.tasks remote.log.reader.threads
remote.log.storage.manager.class.name remote.log.storage.manager.class.path remote.log.storage.manager.impl.prefix
remote.log.storage.system.enable replica.fetch.backoff.ms replica.fetch.max.bytes replica.fetch.min.bytes
replica.fetch.response.max.bytes replica.fetch.wait.max.ms replica.high.watermark.checkpoint.interval.ms replica.lag.time.max.ms
replica.socket.receive.buffer.bytes replica.socket.timeout.ms replication.quota.window.num
replication.quota.window.size.seconds request.timeout.ms reserved.broker.max.id sasl.client.callback.handler.class
sasl.jaas.config sasl.kerberos.kinit.cmd sasl.kerberos.min.time.before.relogin
sasl.kerberos.principal.to.local.rules sasl.kerberos.service.name sasl.kerberos.ticket.renew.jitter
sasl.kerberos.ticket.renew.window.factor sasl.login.callback.handler.class sasl.login.class sasl.login.connect.timeout.ms
sasl.login.read.timeout.ms sasl.login.refresh.buffer.seconds sasl.login.refresh.min.period.seconds
sasl.login.refresh.window.factor sasl.login.refresh.window.jitter sasl.login.retry.backoff.max.ms sasl.login.retry.backoff.ms
sasl.mechanism.controller.protocol sasl.mechanism.inter.broker.protocol
sasl.oauthbearer.header.urlencode
sasl.oauthbearer.token.endpoint.url sasl.server.callback.handler.class
security.inter.broker.protocol security.providers server.max.startup.time.ms
share.coordinator.append.linger.ms share.coordinator.load.buffer.size share.coordinator.snapshot.update.records.per.snapshot
share.coordinator.state.topic.compression.codec share.coordinator.state.topic.min.isr
share.coordinator.state.topic.num.partitions share.coordinator.state.topic.prune.interval.ms
share.coordinator.state.topic.replication.factor share.coordinator.state.topic.segment.bytes share.coordinator.threads
share.coordinator.write.timeout.ms share.fetch.purgatory.purge.interval.requests socket.connection.setup.timeout.max.ms
socket.connection.setup.timeout.ms socket.listen.backlog.size socket.receive.buffer.bytes socket.send.buffer.bytes ssl.allow.dn.changes ssl.allow.san.changes ssl.endpoint.identification.algorithm ssl.engine.factory.class ssl.keymanager.algorithm
ssl.protocol ssl.provider ssl.secure.random.implementation ssl.trustmanager.algorithm
ssl.truststore.password telemetry.max.bytes transaction.abort.timed.out.transaction.cleanup.interval.ms
transaction.partition.verification.enable transaction.remove.expired.transaction.cleanup.interval.ms
transaction.state.log.load.buffer.size transaction.state.log.min.isr transaction.state.log.num.partitions
transaction.state.log.replication.factor transaction.state.log.segment.bytes transaction.two.phase.commit.enable
unclean.leader.election.enable unclean.leader.election.interval.ms unstable.api.versions.enable
unstable.feature.versions.enable zookeeper.clientCnxnSocket zookeeper.connect zookeeper.connection.timeout.ms
zookeeper.max.in.flight.requests zookeeper.metadata.migration.enable zookeeper.metadata.migration.min.batch.size
zookeeper.session.timeout.ms zookeeper.set.acl zookeeper.ssl.cipher.suites zookeeper.ssl.client.enable zookeeper.ssl.crl.enable
zookeeper.ssl.enabled.protocols zookeeper.ssl.endpoint.identification.algorithm zookeeper.ssl.keystore.location
zookeeper.ssl.keystore.password zookeeper.ssl.keystore.type zookeeper.ssl.ocsp.enable zookeeper.ssl.protocol
zookeeper.ssl.truststore.location zookeeper.ssl.truststore.password zookeeper.ssl.truststore.type
config.providers controller.quorum.fetch.max.bytes controller.quorum.fetch.snapshot.max.bytes cordoned.log.dirs
group.consumer.assignment.interval.ms group.consumer.assignor.offload.enable group.consumer.max.assignment.interval.ms
group.consumer.min.assignment.interval.ms group.coordinator.background.threads group.coordinator.cached.buffer.max.bytes
group.share.assignment.interval.ms group.share.assignor.offload.enable group.share.dlq.manager.class.name
group.share.initialize.retry.interval.ms group.share.max.assignment.interval.ms group.share.max.delivery.count.limit
group.share.max.partition.max.record.locks group.share.min.assignment.interval.ms group.share.min.delivery.count.limit
group.share.min.partition.max.record.locks group.streams.acceptable.recovery.lag group.streams.assignment.interval.ms
group.streams.assignor.offload.enable group.streams.assignors group.streams.initial.rebalance.delay.ms
group.streams.max.assignment.interval.ms group.streams.max.warmup.replicas group.streams.min.assignment.interval.ms
group.streams.min.task.offset.interval.ms group.streams.num.warmup.replicas group.streams.rack.aware.assignment.tags
group.streams.task.offset.interval.ms group.streams.topology.description.plugin.class internal.metadata.delete.delay.millis
internal.metadata.log.segment.bytes internal.metadata.max.batch.size.in.bytes log.remote.copy.lag.bytes log.remote.copy.lag.ms
remote.log.index.file.cache.ttl.ms sasl.oauthbearer.allow.unverified.audience sasl.oauthbearer.allow.unverified.issuer
sasl.oauthbearer.assertion.algorithm sasl.oauthbearer.assertion.claim.aud sasl.oauthbearer.assertion.claim.exp.seconds
sasl.oauthbearer.assertion.claim.iss sasl.oauthbearer.assertion.claim.jti.include sasl.oauthbearer.assertion.claim.nbf.seconds
sasl.oauthbearer.assertion.claim.sub sasl.oauthbearer.assertion.file sasl.oauthbearer.assertion.private.key.file
sasl.oauthbearer.assertion.private.key.passphrase sasl.oauthbearer.assertion.template.file
sasl.oauthbearer.client.credentials.client.id sasl.oauthbearer.client.credentials.client.secret sasl.oauthbearer.jwt.retriever.class
sasl.oauthbearer.jwt.validator.class sasl.oauthbearer.scope share.coordinator.cached.buffer.max.bytes
share.coordinator.cold.partition.snapshot.interval.ms`;

const kafkaNames: ReadonlySet<string> = new Set(names.trim().split(/\s+/));

/** For some of these settings, what to do in Ottla instead. */
const advice: ReadonlyMap<string, string> = new Map([
  ["follower.replication.throttled.rate", "it is stored in the cluster metadata; set it with: ottla config alter --node ID"],
  ["leader.replication.throttled.rate", "it is stored in the cluster metadata; set it with: ottla config alter --node ID"],
  ["advertised.host.name", "set advertised.listeners"],
  ["advertised.port", "set advertised.listeners"],
  ["broker.id", "set node.id"],
  ["controller.listener.names", "controllers are reached through node.listeners"],
  ["controller.quorum.election.timeout.ms", "set controller.election.timeout.ms"],
  ["host.name", "set listeners"],
  ["inter.broker.listener.name", "brokers reach each other through node.listeners"],
  ["log.cleaner.backoff.ms", "it is stored in the cluster metadata; set it with: ottla config alter --node ID"],
  ["log.cleaner.dedupe.buffer.size", "it is stored in the cluster metadata; set it with: ottla config alter --node ID"],
  ["log.cleaner.enable", "topics with cleanup.policy=compact are always compacted"],
  ["log.cleaner.io.max.bytes.per.second", "it is stored in the cluster metadata; set it with: ottla config alter --node ID"],
  ["log.dir", "set data.dir"],
  ["log.dirs", "set data.dir"],
  ["log.flush.interval.messages", "set log.flush.policy"],
  ["log.flush.interval.ms", "set log.flush.policy"],
  ["log.message.timestamp.difference.max.ms", "set log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms"],
  ["max.connections.per.ip.overrides", "max.connections.per.ip applies to every address"],
  ["metadata.log.dir", "set data.dir"],
  ["port", "set listeners"],
  ["remote.log.storage.system.enable", "set remote.storage.url"],
  ["sasl.jaas.config", "users are stored in the cluster metadata; add them with: ottla user set"],
  ["security.inter.broker.protocol", "nodes reach each other through node.listeners, with the protocol set by node.security.protocol"],
]);

/**
 * For a setting of Kafka that has no effect in Ottla, returns the text of the warning, to follow the setting's name. Returns null for other
 * names.
 */
export function ignoredKafkaSetting(name: string): string | null {
  if (!kafkaNames.has(name) && !name.startsWith("listener.name.")) return null;
  // A per-listener setting gets the advice of the general setting that it ends with: listener.name.sasl_ssl.plain.sasl.jaas.config that of
  // sasl.jaas.config.
  const generalName = name.startsWith("listener.name.") ? [...advice.keys()].find((each) => name.endsWith(`.${each}`)) : undefined;
  const instead = advice.get(generalName ?? name);
  return `is a setting of Kafka that has no effect here${instead === undefined ? "" : `: ${instead}`}`;
}

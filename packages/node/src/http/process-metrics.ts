import { readdir, readFile } from "node:fs/promises";
import { performance } from "node:perf_hooks";
import { counter, gauge, type Metric } from "@ottla/host";

/** The event loop utilization at the previous scrape. */
let previousUtilization = performance.eventLoopUtilization();

/**
 * CPU, memory, files and event loop of the node's process, under the names that dashboards for Node.js and for Kafka expect. The values are
 * read when metrics are scraped, so an idle node stays idle.
 */
export async function processMetrics(): Promise<Metric[]> {
  const { user, system } = process.cpuUsage();
  const memory = process.memoryUsage();
  const loop = performance.eventLoopUtilization();
  const idle = 1 - performance.eventLoopUtilization(loop, previousUtilization).utilization;
  previousUtilization = loop;
  return [
    counter("process_cpu_user_seconds_total", "User CPU time spent, in seconds.", user / 1e6),
    counter("process_cpu_system_seconds_total", "System CPU time spent, in seconds.", system / 1e6),
    counter("process_cpu_seconds_total", "User and system CPU time spent, in seconds.", (user + system) / 1e6),
    gauge("process_resident_memory_bytes", "Resident memory in bytes.", memory.rss),
    gauge("nodejs_heap_size_used_bytes", "Heap in use in bytes.", memory.heapUsed),
    gauge("nodejs_heap_size_total_bytes", "Heap reserved in bytes.", memory.heapTotal),
    gauge("nodejs_external_memory_bytes", "Memory of buffers outside the heap in bytes.", memory.external),
    gauge("process_start_time_seconds", "Start of the process since the Unix epoch, in seconds.", performance.timeOrigin / 1000),
    counter("nodejs_eventloop_active_seconds_total", "Time the event loop was busy, in seconds.", loop.active / 1000),
    // Kafka has network threads and request handler threads. Here one thread does the work of both.
    gauge(
      "kafka_network_socketserver_networkprocessoravgidle_percent",
      "Idle fraction of the event loop since the last scrape, 0 to 1.",
      idle,
    ),
    gauge(
      "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent",
      "Idle fraction of the event loop since the last scrape, 0 to 1.",
      idle,
    ),
    ...(await linuxMetrics()),
  ];
}

/** Metrics that only Linux provides. */
async function linuxMetrics(): Promise<Metric[]> {
  if (process.platform !== "linux") return [];
  // /proc/self/io is not readable for a process that has changed its user id.
  const [files, io] = await Promise.all([readdir("/proc/self/fd"), readFile("/proc/self/io", "utf8").catch(() => "")]);
  const bytes = (name: string): Metric[] => {
    const found = new RegExp(`^${name}_bytes: (\\d+)$`, "m").exec(io)?.[1];
    const help = `Bytes of disk ${name}s caused by the process.`;
    return found === undefined ? [] : [gauge(`kafka_server_kafkaserver_linux_disk_${name}_bytes`, help, Number(found))];
  };
  return [gauge("process_open_fds", "Number of open file descriptors.", files.length), ...bytes("read"), ...bytes("write")];
}

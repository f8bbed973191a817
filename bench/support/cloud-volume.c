// Preloaded into a server, gives its syncs the limits of a network volume such as AWS gp3: none returns within LATENCY_NS, and 3,000
// begin in a second at most. Each process keeps the number of its syncs in the file $SYNC_COUNTS/<pid>, as 8 bytes.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { SECOND_NS = 1000000000, SPACING_NS = SECOND_NS / 3000 };

static _Atomic int64_t *syncs;
static _Atomic int64_t free_from_ns;

__attribute__((constructor)) static void map_counter(void) {
  char path[4096];
  snprintf(path, sizeof path, "%s/%d", getenv("SYNC_COUNTS"), getpid());
  int file = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
  if (file < 0 || ftruncate(file, sizeof *syncs) != 0) abort();
  syncs = mmap(NULL, sizeof *syncs, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  close(file);
}

/** Takes the volume's next free turn, and returns when that begins. */
static int64_t take_turn(void) {
  struct timespec clock;
  clock_gettime(CLOCK_MONOTONIC, &clock);
  int64_t now = clock.tv_sec * (int64_t)SECOND_NS + clock.tv_nsec, seen = free_from_ns, turn;
  do turn = seen > now ? seen : now;
  while (!atomic_compare_exchange_weak(&free_from_ns, &seen, turn + SPACING_NS));
  return turn;
}

static int sync_on_volume(long call, int file) {
  int64_t done_ns = take_turn() + LATENCY_NS;
  ++*syncs;
  if (syscall(call, file) != 0) return -1;
  struct timespec done = {.tv_sec = done_ns / SECOND_NS, .tv_nsec = done_ns % SECOND_NS};
  while (clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &done, NULL) != 0) continue;
  return 0;
}

int fsync(int file) { return sync_on_volume(SYS_fsync, file); }
int fdatasync(int file) { return sync_on_volume(SYS_fdatasync, file); }

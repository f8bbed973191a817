/* Preloaded into a node: shifts its wall clock, delays or fails its writes and syncs of files, and kills it at one of its calls, as the file named by
 * FAULT_SHIM says at the moment. That file is mapped, so that a fault begins and ends between two calls. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

enum call { WRITE = 1, SYNC, RENAME, SEND };
enum when { BEFORE = 1, HALFWAY, AFTER };

struct control {
  volatile int64_t wall_offset_ms;
  volatile int32_t write_delay_us, sync_delay_us;
  volatile int32_t write_errno, sync_errno;
  /* The node dies at the last of so many calls on files whose path has this part, and stays dead: the count goes on below zero. */
  volatile int32_t last_call, last_when, calls_left;
  char last_path[64];
};

static struct control none;
static struct control *control = &none;

__attribute__((constructor)) static void attach(void) {
  const char *path = getenv("FAULT_SHIM");
  int fd = path ? open(path, O_RDWR | O_CLOEXEC) : -1;
  if (fd < 0) return;
  void *mapped = mmap(NULL, sizeof(struct control), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  if (mapped != MAP_FAILED) control = mapped;
  close(fd);
}

#define REAL(name) \
  static __typeof__(name) *real; \
  if (!real) real = (__typeof__(name) *)dlsym(RTLD_NEXT, #name)

int clock_gettime(clockid_t clock, struct timespec *at) {
  REAL(clock_gettime);
  int failed = real(clock, at);
  if (!failed && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE)) at->tv_sec += control->wall_offset_ms / 1000;
  return failed;
}

int gettimeofday(struct timeval *at, void *zone) {
  static int (*real)(struct timeval *, void *);
  if (!real) real = (int (*)(struct timeval *, void *))dlsym(RTLD_NEXT, "gettimeofday");
  int failed = real(at, zone);
  if (!failed) at->tv_sec += control->wall_offset_ms / 1000;
  return failed;
}

time_t time(time_t *at) {
  struct timespec now;
  clock_gettime(CLOCK_REALTIME, &now);
  if (at) *at = now.tv_sec;
  return now.tv_sec;
}

static int is_a(mode_t type, int fd) {
  struct stat status;
  return fstat(fd, &status) == 0 && (status.st_mode & S_IFMT) == type;
}

/* Whether the call is to fail, with errno set. */
static int troubled(int fd, int32_t delay_us, int32_t failure) {
  if ((!delay_us && !failure) || !is_a(S_IFREG, fd)) return 0;
  if (delay_us) usleep(delay_us);
  if (failure) errno = failure;
  return failure != 0;
}

/* When to die at this call; 0: not at all. */
static int doom(enum call call, int fd, const char *path) {
  if (call == WRITE && is_a(S_IFSOCK, fd)) call = SEND;
  if (control->last_call != (int)call) return 0;
  char of_fd[PATH_MAX], link[64];
  if (call != SEND && !path) {
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t length = readlink(link, of_fd, sizeof of_fd - 1);
    if (length < 0) return 0;
    of_fd[length] = 0;
    path = of_fd;
  }
  if (path && !strstr(path, control->last_path)) return 0;
  return __atomic_sub_fetch(&control->calls_left, 1, __ATOMIC_SEQ_CST) == 0 ? control->last_when : 0;
}

static void die(void) {
  kill(getpid(), SIGKILL);
  for (;;) pause();
}

#define MORTAL(result, call, fd, path, whole, half) \
  int when = control->last_call ? doom(call, fd, path) : 0; \
  if (when == BEFORE) die(); \
  result done = when == HALFWAY ? half : whole; \
  if (when) die(); \
  return done

#define WRITE_CALL(name, parameters, whole, half) \
  ssize_t name parameters { \
    REAL(name); \
    if (troubled(fd, control->write_delay_us, control->write_errno)) return -1; \
    MORTAL(ssize_t, WRITE, fd, NULL, real whole, real half); \
  }
#define SYNC_CALL(name) \
  int name(int fd) { \
    REAL(name); \
    if (troubled(fd, control->sync_delay_us, control->sync_errno)) return -1; \
    MORTAL(int, SYNC, fd, NULL, real(fd), real(fd)); \
  }

WRITE_CALL(write, (int fd, const void *bytes, size_t count), (fd, bytes, count), (fd, bytes, count / 2))
WRITE_CALL(pwrite, (int fd, const void *bytes, size_t count, off_t at), (fd, bytes, count, at), (fd, bytes, count / 2, at))
WRITE_CALL(pwrite64, (int fd, const void *bytes, size_t count, off64_t at), (fd, bytes, count, at), (fd, bytes, count / 2, at))
WRITE_CALL(writev, (int fd, const struct iovec *parts, int count), (fd, parts, count), (fd, parts, (count + 1) / 2))
WRITE_CALL(pwritev, (int fd, const struct iovec *parts, int count, off_t at), (fd, parts, count, at), (fd, parts, (count + 1) / 2, at))
WRITE_CALL(pwritev64, (int fd, const struct iovec *parts, int count, off64_t at), (fd, parts, count, at), (fd, parts, (count + 1) / 2, at))
SYNC_CALL(fsync)
SYNC_CALL(fdatasync)

int rename(const char *from, const char *to) {
  REAL(rename);
  MORTAL(int, RENAME, -1, to, real(from, to), real(from, to));
}

// Preloaded into a process, to simulate a wall clock that jumps ahead, a disk that is slow or hangs, and a silent
// name server.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

// From the moment at which the file $CLOCK_JUMPS exists, the wall clock is 10 minutes ahead.
int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME && access(getenv("CLOCK_JUMPS"), F_OK) == 0) now->tv_sec += 600;
  return result;
}

// While $DISK_IS_SLOW exists, each sync takes 200 ms longer. None ends while $DISK_HANGS exists.
static int sync_slowly(long call, int file) {
  while (access(getenv("DISK_HANGS"), F_OK) == 0) usleep(10000);
  if (access(getenv("DISK_IS_SLOW"), F_OK) == 0) usleep(200000);
  return syscall(call, file);
}

int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }
int fsync(int file) { return sync_slowly(SYS_fsync, file); }

// While $NAMES_ARE_SLOW exists, each lookup takes 3 s longer.
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
  if (access(getenv("NAMES_ARE_SLOW"), F_OK) == 0) sleep(3);
  __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
  return real(host, service, hints, found);
}

// Preloaded into a process, to simulate a wall clock that jumps ahead, and a disk that is slow or hangs.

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

// With $DISK_IS_SLOW, each write to the disk takes at least 150 ms. None ends while $DISK_HANGS exists.
int fdatasync(int file) {
  while (access(getenv("DISK_HANGS"), F_OK) == 0) usleep(10000);
  if (getenv("DISK_IS_SLOW")) usleep(150000);
  return syscall(SYS_fdatasync, file);
}

// Preloaded into the allocators of `allocators.rs`, to simulate a wall clock that jumps ahead and a slow disk.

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

// With $DISK_IS_SLOW, each write to the disk takes at least 150 ms.
int fdatasync(int file) {
  if (getenv("DISK_IS_SLOW")) usleep(150000);
  return syscall(SYS_fdatasync, file);
}

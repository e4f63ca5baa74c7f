// Preloaded into a server, so that each sync takes 1 ms longer, as on a network disk.

#include <sys/syscall.h>
#include <unistd.h>

static int sync_slowly(long call, int file) {
  usleep(1000);
  return syscall(call, file);
}

int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }
int fsync(int file) { return sync_slowly(SYS_fsync, file); }

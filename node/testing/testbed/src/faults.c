// Preloaded into a process, to simulate a wall clock that jumps ahead, a disk that is slow or hangs, a silent or
// failing name server, and a firewall.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <netdb.h>
#include <signal.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

// From the moment at which the file $CLOCK_JUMPS exists, the wall clock is 10 minutes ahead.
int clock_gettime(clockid_t clock, struct timespec *now) {
  int result = syscall(SYS_clock_gettime, clock, now);
  if (clock == CLOCK_REALTIME && access(getenv("CLOCK_JUMPS"), F_OK) == 0) now->tv_sec += 600;
  return result;
}

// If $SYNCED is set, the path of each synced file or directory is appended to that file.
static void record_sync(int file) {
  char link[32], path[4096];
  FILE *record = getenv("SYNCED") ? fopen(getenv("SYNCED"), "a") : NULL;
  if (!record) return;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  if (realpath(link, path)) fprintf(record, "%s\n", path);
  fclose(record);
}

// While $DISK_IS_SLOW exists, each sync takes 200 ms longer. None ends while $DISK_HANGS exists.
static int sync_slowly(long call, int file) {
  while (access(getenv("DISK_HANGS"), F_OK) == 0) usleep(10000);
  if (access(getenv("DISK_IS_SLOW"), F_OK) == 0) usleep(200000);
  record_sync(file);
  return syscall(call, file);
}

int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }
int fsync(int file) { return sync_slowly(SYS_fsync, file); }

// While $NAMES_ARE_SLOW exists, each lookup takes 3 s longer. While $NAMES_FAIL exists, it fails.
int getaddrinfo(const char *host, const char *service, const struct addrinfo *hints, struct addrinfo **found) {
  if (access(getenv("NAMES_ARE_SLOW"), F_OK) == 0) sleep(3);
  if (access(getenv("NAMES_FAIL"), F_OK) == 0) return EAI_AGAIN;
  __typeof__(getaddrinfo) *real = dlsym(RTLD_NEXT, "getaddrinfo");
  return real(host, service, hints, found);
}

// While $CALLS_FAIL-7101 exists, nothing can be sent to port 7101. HTTP/2 sends with writev.
ssize_t writev(int file, const struct iovec *parts, int count) {
  struct sockaddr_in peer;
  socklen_t size = sizeof peer;
  char fault[4096];
  if (getpeername(file, &peer, &size) == 0 && peer.sin_family == AF_INET) {
    snprintf(fault, sizeof fault, "%s-%d", getenv("CALLS_FAIL"), ntohs(peer.sin_port));
    if (access(fault, F_OK) == 0) {
      errno = EHOSTUNREACH;
      return -1;
    }
  }
  return syscall(SYS_writev, file, parts, count);
}

static void hang(int signal) {
  for (;;) pause();
}

// If $STATFS_HANGS exists at the start, no statfs returns. Stint calls it without libc, so the kernel must trap it.
__attribute__((constructor)) static void trap_statfs(void) {
  if (access(getenv("STATFS_HANGS"), F_OK) != 0) return;
  struct sock_filter filter[] = {
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_statfs, 0, 1),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_TRAP),
      BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
  };
  struct sock_fprog program = {sizeof filter / sizeof *filter, filter};
  signal(SIGSYS, hang);
  if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) || prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program)) abort();
}

// Loaded into a node with LD_PRELOAD. Adds SYNC_DELAY_US microseconds to each sync, as a network volume does.
#define _GNU_SOURCE
#include <sys/syscall.h>
#include <unistd.h>

static int sync_slowly(long call, int file) {
    usleep(SYNC_DELAY_US);
    return (int)syscall(call, file);
}

int fsync(int file) { return sync_slowly(SYS_fsync, file); }

int fdatasync(int file) { return sync_slowly(SYS_fdatasync, file); }

int syncfs(int file) { return sync_slowly(SYS_syncfs, file); }

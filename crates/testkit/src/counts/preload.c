// Loaded into a node with LD_PRELOAD. Counts glibc's allocations and copied bytes in the file that
// RAFTSMAN_COUNTERS names. All nodes of a cluster share that file.
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

// Smaller copies move structs rather than records.
#define COUNTED_COPY_BYTES 512
#define COUNT(field, amount) (counters ? (void)atomic_fetch_add(&counters->field, amount) : (void)0)

static struct {
    _Atomic uint64_t allocations, copied_bytes;
} *counters;

// glibc's second names for the functions that are replaced below.
void *__libc_malloc(size_t size);
void *__libc_calloc(size_t items, size_t size);
void *__libc_realloc(void *memory, size_t size);
void *__memmove_chk(void *target, const void *source, size_t size, size_t capacity);

__attribute__((constructor)) static void map_counters(void) {
    int file = open(getenv("RAFTSMAN_COUNTERS"), O_RDWR);
    void *mapped = mmap(NULL, sizeof *counters, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped == MAP_FAILED) abort();
    close(file);
    counters = mapped;
}

void *malloc(size_t size) {
    COUNT(allocations, 1);
    return __libc_malloc(size);
}

void *calloc(size_t items, size_t size) {
    COUNT(allocations, 1);
    return __libc_calloc(items, size);
}

void *realloc(void *memory, size_t size) {
    COUNT(allocations, 1);
    return __libc_realloc(memory, size);
}

void *memmove(void *target, const void *source, size_t size) {
    if (size >= COUNTED_COPY_BYTES) COUNT(copied_bytes, size);
    return __memmove_chk(target, source, size, size);
}

void *memcpy(void *target, const void *source, size_t size) __attribute__((alias("memmove")));

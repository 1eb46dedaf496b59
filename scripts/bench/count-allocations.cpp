// An LD_PRELOAD library that counts a process's heap allocations, in the first 8 bytes of the file that
// SD_ALLOCATION_COUNTER names. operator new ends in these functions too.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <cstdlib>

namespace {

std::atomic<uint64_t>* map_counter() noexcept {
  const char* path = std::getenv("SD_ALLOCATION_COUNTER");
  const int fd = path ? open(path, O_RDWR) : -1;
  if (fd < 0) return nullptr;
  void* mapped = mmap(nullptr, sizeof(uint64_t), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
  close(fd);
  return mapped == MAP_FAILED ? nullptr : static_cast<std::atomic<uint64_t>*>(mapped);
}

std::atomic<uint64_t>* counter = map_counter();

void* counted(void* allocation) {
  if (counter) ++*counter;
  return allocation;
}

}  // namespace

extern "C" {
void* __libc_malloc(size_t);
void* __libc_calloc(size_t, size_t);
void* __libc_realloc(void*, size_t);
void* __libc_memalign(size_t, size_t);

void* malloc(size_t size) noexcept { return counted(__libc_malloc(size)); }
void* calloc(size_t count, size_t size) noexcept { return counted(__libc_calloc(count, size)); }
void* realloc(void* old, size_t size) noexcept { return counted(__libc_realloc(old, size)); }
void* aligned_alloc(size_t alignment, size_t size) noexcept { return counted(__libc_memalign(alignment, size)); }
int posix_memalign(void** result, size_t alignment, size_t size) noexcept {
  *result = aligned_alloc(alignment, size);
  return *result ? 0 : ENOMEM;
}
}

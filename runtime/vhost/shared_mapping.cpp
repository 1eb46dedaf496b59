#include "runtime/vhost/shared_mapping.hpp"

#include <fmt/format.h>
#include <linux/magic.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <csignal>
#include <cstring>
#include <mutex>

namespace sd::runtime {

namespace {

class SharedMapping final : public vhost::Mapping {
 public:
  SharedMapping(std::span<std::byte> pages, std::span<std::byte> wanted, std::atomic<bool>& lost)
      : pages_(pages), wanted_(wanted), lost_(lost), next_(std::exchange(first, this)) {
    static std::once_flag installed;
    std::call_once(installed, [] {
      struct sigaction action{};
      action.sa_sigaction = on_bus_error;
      action.sa_flags = SA_SIGINFO;
      ::sigaction(SIGBUS, &action, &previous_action);
    });
  }
  SharedMapping(const SharedMapping&) = delete;
  SharedMapping& operator=(const SharedMapping&) = delete;
  ~SharedMapping() override {
    SharedMapping** link = &first;
    while (*link != this) link = &(*link)->next_;
    *link = next_;
    ::munmap(pages_.data(), pages_.size());
  }

  std::span<std::byte> bytes() const override { return wanted_; }

 private:
  // Runs on the thread that made the access, which is therefore not changing its list.
  static void on_bus_error(int, siginfo_t* info, void*) {
    const auto address = reinterpret_cast<std::uintptr_t>(info->si_addr);
    for (SharedMapping* each = info->si_code > 0 ? first : nullptr; each; each = each->next_) {
      if (address - reinterpret_cast<std::uintptr_t>(each->pages_.data()) >= each->pages_.size()) continue;
      each->lost_ = true;
      if (::mmap(each->pages_.data(), each->pages_.size(), PROT_READ | PROT_WRITE,
                 MAP_FIXED | MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0) != MAP_FAILED)
        return;
    }
    ::sigaction(SIGBUS, &previous_action, nullptr);
    static_cast<void>(::raise(SIGBUS));
  }

  static inline thread_local SharedMapping* first = nullptr;
  static inline struct sigaction previous_action{};

  std::span<std::byte> pages_, wanted_;
  std::atomic<bool>& lost_;
  SharedMapping* next_;
};

}  // namespace

vhost::Result<std::unique_ptr<vhost::Mapping>> map_shared(int fd, vhost::FileRange range, std::atomic<bool>& lost) {
  struct stat file{};
  struct statfs system{};
  if (::fstat(fd, &file) != 0 || !S_ISREG(file.st_mode) || ::fstatfs(fd, &system) != 0)
    return std::unexpected("the shared memory is not a regular file; use memory-backend-memfd with share=on");
  const auto size = static_cast<std::uint64_t>(file.st_size);
  if (range.size == 0 || range.offset > size || range.size > size - range.offset)
    return std::unexpected("the shared memory is smaller than announced");
  const auto page = static_cast<std::size_t>(system.f_type == HUGETLBFS_MAGIC ? system.f_bsize : ::getpagesize());
  const std::size_t skipped = range.offset % page, length = (skipped + range.size + page - 1) / page * page;
  void* const at = ::mmap(nullptr, length, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_NORESERVE, fd,
                          static_cast<off_t>(range.offset - skipped));
  if (at == MAP_FAILED) return std::unexpected(fmt::format("cannot map the shared memory: {}", std::strerror(errno)));
  ::madvise(at, length, MADV_DONTDUMP);  // guests' memory stays out of the node's core dumps
  const std::span pages(static_cast<std::byte*>(at), length);
  return std::make_unique<SharedMapping>(pages, pages.subspan(skipped, range.size), lost);
}

}  // namespace sd::runtime

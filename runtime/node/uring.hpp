// An io_uring that sockets and drives of one thread can share. A completion only records its result, so any user may
// collect completions at any time.
#pragma once
#include <ctime>
#include <expected>
#include <memory>
#include <string>
#include <utility>
#include <vector>

struct io_uring;
struct io_uring_sqe;

namespace sd::runtime {

// Must stay in place while it is in flight.
struct UringRequest {
  int result = 0;  // what the system call returned, or -errno
  bool in_flight = false;
  std::vector<UringRequest*>* ended = nullptr;  // if set, the request is appended there when it completes
};

class Uring {
 public:
  // The error names the missing kernel feature.
  static std::expected<std::shared_ptr<Uring>, std::string> create();
  explicit Uring(std::unique_ptr<io_uring> ring);
  ~Uring();

  // An entry for the caller to prepare.
  io_uring_sqe* add(UringRequest& request);
  // Starts the new entries. Makes no system call if there are none, and no completions.
  void start() { enter(0); }
  // Likewise, and collects the completions.
  void submit();
  // Likewise, and sleeps until there is a completion or a signal.
  void wait();
  void wait(timespec timeout);
  // Returns when the request has completed, with -ECANCELED or with its own result.
  void cancel(UringRequest& request);

  [[nodiscard]] bool has_new_entries() const;
  [[nodiscard]] bool has_completions() const;  // that were not collected
  // True if a request was appended to its `ended` since the last `take_news`.
  [[nodiscard]] bool has_news() const { return news_; }
  bool take_news() { return std::exchange(news_, false); }
  // From Linux 5.19 on. Some earlier kernels do not wait for a non-blocking socket.
  [[nodiscard]] bool takes_sockets() const;
  [[nodiscard]] int fd() const;  // readable while there are completions to collect

 private:
  void enter(unsigned completions);
  void collect();

  std::unique_ptr<io_uring> ring_;
  bool news_ = false;
};

}  // namespace sd::runtime

#include "runtime/node/uring.hpp"

#include <fmt/format.h>
#include <liburing.h>

#include <cerrno>
#include <cstring>

#include "core/base/assert.hpp"

namespace sd::runtime {

namespace {
constexpr unsigned ring_entries = 512;  // the kernel keeps completions beyond twice as many in a list
// Kernel threads for requests that block. The default is four for each CPU. A checkpoint's syncs can occupy those for
// long, and the journal's next write and sync must not wait behind them.
constexpr unsigned max_workers = 64;
}  // namespace

std::expected<std::shared_ptr<Uring>, std::string> Uring::create() {
  auto ring = std::make_unique<io_uring>();
  // Completions are posted when the loop enters the kernel anyway, instead of interrupting it.
  int error = ::io_uring_queue_init(ring_entries, ring.get(), IORING_SETUP_COOP_TASKRUN | IORING_SETUP_TASKRUN_FLAG);
  if (error == -EINVAL) error = ::io_uring_queue_init(ring_entries, ring.get(), 0);
  if (error < 0)
    return std::unexpected(
        fmt::format("io_uring is not available ({}): use --io-engine threads", std::strerror(-error)));
  auto made = std::make_shared<Uring>(std::move(ring));
  const std::unique_ptr<io_uring_probe, void (*)(io_uring_probe*)> probe(::io_uring_get_probe_ring(made->ring_.get()),
                                                                         ::io_uring_free_probe);
  for (const int op : {IORING_OP_READV, IORING_OP_WRITEV, IORING_OP_FSYNC, IORING_OP_FALLOCATE, IORING_OP_UNLINKAT})
    if (!probe || !::io_uring_opcode_supported(probe.get(), op))
      return std::unexpected(std::string("the kernel's io_uring is too old: use --io-engine threads"));
  unsigned workers[2] = {max_workers, 0};
  ::io_uring_register_iowq_max_workers(made->ring_.get(), workers);
  return made;
}

Uring::Uring(std::unique_ptr<io_uring> ring) : ring_(std::move(ring)) {}

Uring::~Uring() { ::io_uring_queue_exit(ring_.get()); }

bool Uring::takes_sockets() const { return (ring_->flags & IORING_SETUP_COOP_TASKRUN) != 0; }

int Uring::fd() const { return ring_->ring_fd; }

// liburing's functions that prepare an entry leave its user data alone.
io_uring_sqe* Uring::add(UringRequest& request) {
  SD_ASSERT(!request.in_flight, "a request is in flight once");
  if (::io_uring_sq_space_left(ring_.get()) == 0) start();
  io_uring_sqe* sqe = ::io_uring_get_sqe(ring_.get());
  ::io_uring_sqe_set_data(sqe, &request);
  request.in_flight = true;
  return sqe;
}

bool Uring::has_new_entries() const { return ::io_uring_sq_ready(ring_.get()) > 0; }

bool Uring::has_completions() const {
  return ::io_uring_cq_ready(ring_.get()) > 0 ||
         (IO_URING_READ_ONCE(*ring_->sq.kflags) & (IORING_SQ_TASKRUN | IORING_SQ_CQ_OVERFLOW)) != 0;
}

void Uring::submit() {
  enter(0);
  collect();
}

void Uring::wait() {
  enter(1);
  collect();
}

void Uring::wait(timespec timeout) {
  __kernel_timespec limit{timeout.tv_sec, timeout.tv_nsec};
  io_uring_cqe* first = nullptr;
  ::io_uring_submit_and_wait_timeout(ring_.get(), &first, 1, &limit, nullptr);
  if (has_new_entries()) start();  // after an error
  collect();
}

void Uring::enter(unsigned completions) {
  do {
    const int n = ::io_uring_submit_and_wait(ring_.get(), std::exchange(completions, 0));
    SD_ASSERT(n >= 0 || n == -EINTR || n == -EAGAIN || n == -EBUSY || n == -ENOMEM,
              "the kernel takes well-formed submissions");
  } while (has_new_entries());
}

void Uring::collect() {
  io_uring* ring = ring_.get();
  io_uring_cqe* cqe = nullptr;
  unsigned head = 0;
  unsigned count = 0;
  io_uring_for_each_cqe(ring, head, cqe) {
    auto* request = static_cast<UringRequest*>(::io_uring_cqe_get_data(cqe));
    request->result = cqe->res;
    request->in_flight = false;
    if (request->ended) request->ended->push_back(request);
    news_ = news_ || request->ended;
    ++count;
  }
  ::io_uring_cq_advance(ring, count);
}

// A cancel misses a request that has just been woken, and that request may go back to waiting.
void Uring::cancel(UringRequest& request) {
  while (request.in_flight) {
    UringRequest cancelling;
    ::io_uring_prep_cancel(add(cancelling), &request, 0);
    while (cancelling.in_flight) wait();
  }
}

}  // namespace sd::runtime

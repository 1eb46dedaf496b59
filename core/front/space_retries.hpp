// The requests of one connection that wait for free space instead of failing. The kernel's NBD client needs this: it
// reports ENOSPC as EIO, and a file system then drops the data.
#pragma once
#include <vector>

#include "core/base/slot_table.hpp"
#include "core/front/front.hpp"

namespace sd::front {

class SpaceRetries {
 public:
  // Keeps a request that may need space until it ends, and sets Ticket::part. The payload is shared, not copied.
  void on_submitted(Ticket& ticket, const IoRequest& io) {
    if (!may_need_space(ticket)) return;
    ticket.part = kept_.insert(io);
  }

  // True: the request waits for `retry`, and gets no reply yet.
  bool on_done(const Ticket& ticket, Status status) {
    if (!may_need_space(ticket) || !kept_.find(ticket.part)) return false;
    if (status == Status::no_space)
      waiting_.push_back(ticket);
    else
      kept_.erase(ticket.part);
    return status == Status::no_space;
  }

  // Submits the waiting requests again, and returns their number.
  std::size_t retry(Host& host) {
    for (const Ticket& ticket : waiting_) host.submit(ticket, IoRequest(*kept_.find(ticket.part)));
    return std::exchange(waiting_, {}).size();
  }

  bool any_waits() const { return !waiting_.empty(); }

 private:
  // A read needs space if its object must first be copied to a new replica.
  static bool may_need_space(const Ticket& ticket) {
    using enum IoRequest::Kind;
    return ticket.kind == read || ticket.kind == write || ticket.kind == zero || ticket.kind == flush;
  }

  SlotTable<IoRequest> kept_;  // bounded by the session's requests in flight
  std::vector<Ticket> waiting_;
};

}  // namespace sd::front

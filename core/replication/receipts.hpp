// Keeps the retries of one object's writes decidable, although replicas record only the last writes
// (docs/design/retries.md). No write may displace the record of one that its gateway can still retry. The owner first
// gives that gateway a *receipt*, and asks for it when a retry is not among the records.
#pragma once
#include <boost/container/small_vector.hpp>
#include <span>
#include <vector>

#include "core/replication/context.hpp"

namespace sd::replication {

// Of an object that is ready.
class Receipts {
 public:
  // The records that peering has found, oldest first.
  void inherit(const Context& context, std::span<const Origin> recorded);
  void on_sent(const Context& context, const Origin& origin);
  // Whether a gateway may still retry a recorded write.
  bool any_open(const Context& context);

  // Whether the operation at the front of the queue must wait. May send a request to a gateway.
  bool holds(Context& context, Object& object, const Op& op);
  // May finish waiting retries. The caller then pumps the queue.
  void on_reply(Context& context, Object& object, NodeId from, const peer::ObjectReply& reply);
  // Resends the request, or ends it if its gateway is down. The caller then pumps the queue.
  void repeat(Context& context, Object& object);
  bool in_flight() const { return op_ != 0; }
  void cancel(Context& context) { context.ops.erase(std::exchange(op_, 0)); }

 private:
  // A retry is `looking_up`. Records go through the other stages, until the gateway has no use for the oldest. The
  // first request may have overtaken the write's reply, hence the second.
  enum class Stage : std::uint8_t { looking_up, checking, checking_again, flushing, issuing };
  struct Record {
    Origin origin;
    std::uint64_t position = 0;  // among all records of the object
  };

  void look_up(Context& context, Object& object, NodeId gateway);
  void check_oldest(Context& context, Object& object);
  void enter(Context& context, Object& object, Stage stage);
  void send(Context& context, const Object& object) const;
  void finish_retries(Context& context, Object& object, const peer::ReceiptFlags& flags) const;
  std::uint32_t bit_of(const Origin& origin) const;  // in ReceiptFlags; 0 if the request does not name it

  boost::container::small_vector<Record, 2> open_;  // oldest first
  std::uint64_t recorded_ = 0;
  // The request in flight:
  std::uint64_t op_ = 0;
  Stage stage_ = Stage::looking_up;
  NodeId gateway_ = 0;
  std::vector<std::uint64_t> numbers_;
};

}  // namespace sd::replication

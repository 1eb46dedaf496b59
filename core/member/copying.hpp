// A pull or a repair: work on one object that takes many calls of the store and of other members, one at a time for
// each object. What they have in common: an owner that asked, a reason why it has to end, the throttle, and the search
// for good blocks (search.hpp).
#pragma once
#include "core/member/context.hpp"
#include "core/member/search.hpp"

namespace sd::member_detail {

class Copying {
 public:
  // What it has come to, after an input.
  struct Next {
    enum class Kind : std::uint8_t {
      go_on,
      finished,  // the owner is answered with `status` and `info`
      repair,    // a pull of what is here already, but for damage: it goes on as a repair of the same request
    };
    Kind kind = Kind::go_on;
    Status status = Status::ok;
    std::optional<ObjectInfo> info = {};
  };

  Copying(Context& context, std::uint64_t id, NodeId from, Request&& request)
      : context_(context),
        id_(id),
        from_(from),
        request_(std::move(request)),
        search_(make_search(context, id, request_)),
        last_progress_(context.now) {}
  virtual ~Copying() = default;
  Copying(const Copying&) = delete;
  Copying& operator=(const Copying&) = delete;

  // The first call of the store.
  virtual Next start() = 0;
  // An answer of the store to a call with this job's ticket.
  virtual Next on_store(StoreDone&& done) = 0;
  // ... to a Look of this job.
  virtual Next on_look(const Look& look, StoreDone&& done) = 0;
  // Another member's answer to a fetch ...
  virtual Next on_reply(NodeId from, Reply&& reply) = 0;
  // ... and to a fetch_info.
  virtual Next on_differences(NodeId, Reply&&) { return {}; }
  // The throttle has room.
  virtual Next go_on() = 0;
  // Every 100 ms. Asks again what was not answered; gives up what makes no progress.
  Next tick();
  // The owner asks for the same again, perhaps under another number.
  Next take_over(NodeId from, const Request& repeated);
  // It has to end with this, as soon as no call of the store is under way.
  void fail(Status status) {
    if (failure_ == Status::ok) failure_ = status;
  }
  // Whether it may end at once.
  virtual bool may_end() const { return throttled_; }
  // It will complete the object whatever happens, so no owner may see the object before that.
  virtual bool holds_requests() const { return false; }
  void mark();  // as incomplete
  // The end that fail() asked for. The owner may rely on `incomplete` in the answer: what is here counts as no copy
  // from then on.
  Next failed();

  std::uint64_t claimed() const { return claimed_; }  // of the reserve's space, until the job ends
  bool throttled() const { return throttled_; }
  NodeId from() const { return from_; }
  const Request& request() const { return request_; }
  std::uint64_t differences_job() const { return differences_; }  // 0: none; it ends with this one
  const peer::BlocksRead& blocks_read() const { return read_; }
  std::uint64_t chunks_read() const { return chunks_read_; }
  // ObjectReply::digest
  virtual std::uint64_t digest() const { return 0; }
  Request take_request() { return std::move(request_); }
  // Names an invariant that does not hold; empty if all do.
  virtual std::string_view check_state() const;

 protected:
  virtual bool waits_for_members() const = 0;
  virtual void ask_again() = 0;
  // The object was marked as no copy.
  virtual bool marked() const { return false; }
  ObjectKey key() const { return {request_.oid, request_.strip}; }
  // A fetch or a fetch_info, of this object at the version that is copied.
  Request ask(Request::Op op);
  Next give_up_search();
  // Of a pull that keeps the reserve. False: the object has no blocks here, or the pull may use all space; else
  // the store's reply goes into `allocated_`.
  bool ask_for_allocation();
  // Before the object is marked, for the chunks that will be copied. Fails the pull if it cannot succeed.
  void claim_space(std::uint64_t chunks);
  // Before these blocks of a chunk are stored. False: the pull has failed.
  bool may_store(std::uint32_t chunk, std::uint16_t blocks);
  // Some of it nobody has.
  void note_lost(const Damage& damage);

  Context& context_;
  const std::uint64_t id_;
  std::uint64_t differences_ = 0;
  NodeId from_;
  Request request_;
  std::unique_ptr<Search> search_;
  Time last_progress_;
  Time last_asked_ = 0;
  unsigned repeats_ = 0;       // of what was asked for last
  std::uint32_t storing_ = 0;  // calls of the store that change the object
  bool throttled_ = false;     // waits for the throttle
  Status failure_ = Status::ok;
  peer::BlocksRead read_;
  std::uint64_t chunks_read_ = 0;         // that hold blocks
  std::vector<std::uint64_t> allocated_;  // a bit for each block that was here when the pull began; empty: none

 private:
  std::uint64_t new_bytes(std::uint32_t chunk, std::uint16_t blocks) const;
  bool claim(std::uint64_t bytes);

  std::uint64_t claimed_ = 0;
  bool claims_by_chunk_ = false;
};

}  // namespace sd::member_detail

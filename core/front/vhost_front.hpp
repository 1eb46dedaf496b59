// vhost-user-blk: each attachment of this node is a socket for one guest (docs/design/vhost-user.md).
//
// A guest's connection joins the lock of the attachment's holder before any of its requests starts. That raises the
// lock index, so writes of an earlier connection cannot land after their replay. A guest that loses its attachment, VDI
// or lock stays connected and gets I/O errors: a closed connection would make it wait forever.
#pragma once
#include <map>
#include <optional>

#include "core/api/protocol.hpp"
#include "core/cluster/io_limits_rates.hpp"
#include "core/front/front.hpp"
#include "core/front/locks.hpp"
#include "core/front/vhost_sockets.hpp"
#include "core/vhost/session.hpp"

namespace sd::front {

class VhostFront final : public Front {
 public:
  // `memory` is divided among the guests, for their data in flight. Requests fail after `timeout`; 0: never.
  VhostFront(Host& host, Locks& locks, BufferPool& pool, vhost::SocketDirectory* directory, std::size_t memory,
             Time timeout = 0)
      : host_(host), locks_(locks), pool_(pool), memory_(memory), timeout_(timeout), sockets_(directory) {}
  void set_memory(std::size_t bytes) { memory_ = bytes; }

  // Opens a stream. False: it is refused. `link` must live until `on_closed`.
  bool accept(Time now, StreamId stream, const std::string& name, vhost::Link& link, StreamEffects& fx);
  void open(StreamId, StreamEffects&) override {}
  std::span<std::byte> receive_buffer(StreamId stream) override;
  bool on_received(Time now, StreamId stream, std::size_t bytes, StreamEffects& fx) override;
  OutQueue* output(StreamId) override { return nullptr; }  // replies can carry files, so they go through the link
  void on_drained(Time, StreamId, StreamEffects&) override {}
  Introduction introduction(StreamId) const override { return Introduction::done; }
  void on_closed(Time now, StreamId stream, StreamEffects& fx) override;
  void on_io(Time now, Ticket ticket, IoDone&& done, StreamEffects& fx) override;
  void tick(Time now, StreamEffects& fx) override;
  void stop(Time now, StreamEffects& fx) override;

  // The node was removed from the cluster. Its guests may have been replaced; one that lives reconnects and replays.
  void on_removed(StreamEffects& fx);

  // As in vhost::Device, for all guests. Idle ones cost nothing.
  void on_kick(StreamId stream, std::uint32_t queue);
  bool is_polling() const { return !awake_.empty(); }
  bool has_work() const;
  void poll(Time now, StreamEffects& fx);
  bool sleep();

  VhostSockets& sockets() { return sockets_; }
  const VhostSockets& sockets() const { return sockets_; }
  void list_users(Time now, std::vector<client::DiskUser>& users) const;
  // The VDIs that should follow their guests to this node. A QEMU whose guest has migrated stays connected, and even
  // starts its queues again after a reconnect, but it sends no request.
  void list_used_vdis(std::vector<Vid>& vids) const;
  void check_invariants() const;

 private:
  struct Guest final : vhost::Backend {
    enum class Stage : std::uint8_t { attaching, attached, revoked, closing, closed };
    Guest(VhostFront& owner, StreamId id, const VhostSockets::Socket& socket, vhost::Link& connection, Time now)
        : front(owner),
          stream(id),
          attachment(socket.attachment),
          vid(socket.vid),
          known_as(socket.known_as),
          link(connection),
          since(now) {}
    void submit(std::uint32_t id, IoRequest&& io) override;
    void report(std::string text) override { problem = std::move(text); }
    std::uint64_t write_position() const override { return front.host_.write_position(known_as); }

    VhostFront& front;
    const StreamId stream;
    const cluster::Attachment attachment;
    const Vid vid;
    const std::uint64_t known_as;
    vhost::Link& link;
    const Time since;
    Stage stage = Stage::attaching;
    std::unique_ptr<vhost::Device> device;  // both null from `closing` on
    std::unique_ptr<vhost::Session> session;
    std::uint64_t lock = 0;
    std::size_t submitted = 0;  // a closed guest is kept until this is 0
    bool has_submitted = false;
    std::uint64_t timeouts = 0;  // as Ticket::part, it tells the requests that have failed already
    bool awake = false;
    // A stop must be quick, so its requests pass the VDI's limits. The guest then rests for as long as they would have
    // taken, and a stop during that rest gets no credit.
    cluster::IoWork on_credit;
    Time rests_until = 0;  // 0: it does not rest
    std::string problem;   // not reported yet
  };

  VhostSockets::Socket* socket_of(const Guest& guest);
  void follow_state(Time now, Guest& guest);
  void repay_credit(Time now, Guest& guest);
  void attach(Time now, Guest& guest, const cluster::Vdi& vdi);
  void revoke(Guest& guest, const std::string& why);
  void wake(Guest& guest);
  void time_out(Guest& guest);
  // Call it after each input to the guest's device or session.
  void settle(Time now, Guest& guest, StreamEffects& fx, vhost::Result<> result = {});
  void report(Time now, Guest& guest, StreamEffects& fx);
  void close(Guest& guest, StreamEffects& fx);
  void tear_down(Guest& guest);

  Host& host_;
  Locks& locks_;
  BufferPool& pool_;
  std::size_t memory_;
  const Time timeout_;
  VhostSockets sockets_;
  std::map<StreamId, Guest> guests_;
  std::vector<Guest*> awake_;
  std::optional<Time> first_tick_;
  bool caught_up_ = false;  // the state is no longer one that the log has replayed
  bool stopping_ = false;
  Time retry_at_ = 0;
};

}  // namespace sd::front

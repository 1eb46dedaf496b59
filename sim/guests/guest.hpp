// A virtual machine's view of one VDI: a disk behind NBD, used hard. Several requests in flight over few hot regions,
// so that they collide; when the connection fails, or an answer takes too long during a fault, it goes on through
// another node. When it learns that its unflushed writes are lost, it restarts.
// Everything it does and sees is told to the VDI's model.
#pragma once
#include <deque>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "core/nbd/client.hpp"
#include "sim/checkers/allocated_blocks.hpp"
#include "sim/checkers/device_model.hpp"
#include "sim/config.hpp"
#include "sim/guests/vhost_vm.hpp"
#include "sim/machines/network.hpp"

namespace sd::sim {

class World;

class Guest final : public Host {
 public:
  Guest(World& world, MachineId id, std::uint32_t number, std::uint32_t vdi, DeviceModel& model,
        std::optional<Site> site = {});

  void start();
  void boot_on_vhost();  // instead of `start` (guest_vhost.cpp)
  void on_timer();
  void stir();  // it may begin a burst now, beyond its quota
  void stop_new_work() { working_ = false; }
  // Reads every region once, and again what failed, until all of it was answered.
  void begin_read_back();
  void begin_flush();    // likewise one flush
  void begin_rewrite();  // likewise writes to all of the regions
  bool idle() const {
    return open_.empty() && script_.empty() && asks_.empty() && vm_.resends.empty() && (!working_ || issued_ >= quota_);
  }
  void change_gateway();  // drops the connection, whatever is in flight
  void change_gateway(MachineId to);
  void disconnect_cleanly();   // sends NBD_CMD_DISC, whatever is in flight
  void take_nothing(bool on);  // of what is sent to it, while on

  // What its closed connections left unanswered can happen until the disk has another owner than their gateways knew:
  // a node's process is gone; and a node serves that owns the disk since that log index.
  void node_died(MachineId node, bool power);
  void served(const std::string& disk, std::uint64_t owner_index);
  bool script_done() const;  // what it was told to do once more has been answered

  // --- As a virtual machine with a named holder (guest_holder.cpp)
  void run_as(const std::string& holder);  // switches it off, and starts it under that name
  void switch_off();
  void doom();  // its lock is about to be taken: requests may be refused
  // The next holder has had its first reply: no request of an earlier one may take effect from now on.
  void fence_replaced();

  // --- For scripts: this guest does nothing by itself
  // Speaks with this node only, of the disk of that name, whatever happens.
  void start_at(MachineId node);
  void pin(MachineId node);                               // likewise from now on, with another node
  void set_timeout(Time timeout) { timeout_ = timeout; }  // of requests
  void judge_asks(bool on) { judges_asks_ = on; }  // errors of what it is asked for count as those of its own work
  void attach(std::string export_name, DeviceModel& model);
  bool connected() const { return stream_ != 0 && client_ && client_->ready(); }
  // Another one has attached its disk exclusively: what it was not answered yet cannot happen any more.
  void lose_disk();
  bool started() const { return pinned_.has_value(); }
  // Asks once, when it is connected; the number is for `answer`. Not repeated if the connection ends.
  std::size_t ask(OpClass kind, std::uint64_t first, std::uint32_t count);
  enum class Answer : std::uint8_t {
    pending,
    ok,
    error,    // the other side said so
    unknown,  // the connection ended first
  };
  Answer answer(std::size_t number) const { return answers_[number]; }
  Time answered_at() const { return answered_at_; }  // the last request, or when the connection last ended
  // Of the last block status that was asked for so and answered.
  const std::vector<nbd::Extent>& extents() const { return extents_; }

  const std::string& name() const { return name_; }
  MachineId id() const { return id_; }
  MachineId gateway() const { return gateway_; }
  bool has_unflushed() const { return session_.unflushed && (vhost_ || connected()); }  // roughly
  std::string waiting_for() const;                                                      // in words
  std::uint64_t operations() const { return operations_; }
  std::uint64_t errors() const { return errors_; }

  // Host
  StreamId accept(Service) override { return 0; }
  void dialed(StreamId stream, DialResult result) override;
  std::span<std::byte> receive_buffer(StreamId stream) override;
  void received(StreamId stream, std::size_t bytes) override;
  OutQueue* output(StreamId stream) override;
  void drained(StreamId) override {}
  void closed(StreamId stream) override;
  void far_end_told(StreamId stream) override;

 private:
  struct Op {
    std::uint64_t handle = 0;
    OpId id = 0;
    OpClass kind{};
    std::uint64_t first = 0;
    std::uint32_t count = 0;
    bool scripted = false;
    Time began = 0;
    std::size_t asked = no_ask;
    bool after_fence = false;
    std::uint64_t oldest_index = 0;  // see FloorChecker
  };
  struct Task {
    OpClass kind{};
    std::uint64_t first = 0;
    std::uint32_t count = 0;
    std::size_t asked = no_ask;
  };
  // Left unanswered by a connection that is closed.
  struct Left {
    OpId op = 0;
    MachineId gateway = 0;
    StreamId stream = 0;
    // What the gateway can know of the disk's owner when it learns that the guest is gone; 0: it has not learnt it yet.
    std::uint64_t owner_index = 0;
  };
  struct Vm {
    enum class Standing : std::uint8_t { no_holder, off, holds, doomed, fenced };
    // Without a successful reply. It cannot take effect once a connection has been served that was opened after its
    // gateway had learned that its own was closed.
    struct Lost {
      OpId op = 0;
      std::string export_name;
      MachineId gateway = 0;
      StreamId stream = 0;
      StreamId fenced_by = 0;  // the first such connection; 0: the gateway has not learned it yet
    };
    Standing standing = Standing::no_holder;
    StreamId fenced_at = 0;  // its last connection when it was fenced
    std::deque<Task> resends;
    std::vector<Lost> lost;
  };
  // From one restart to the next (guest_session.cpp).
  struct Session {
    enum class Stage : std::uint8_t { running, must_flush, flushing, must_restart };  // all but the first: after a loss
    Stage stage = Stage::running;
    ClientId client = 0;
    std::uint64_t position = 0;  // see cluster::write_position; 0: its writes are not protected
    Time began = 0;
    OpId flush = 0;  // the retry, which must fail too
    bool unflushed = false;
  };
  static constexpr std::size_t no_ask = SIZE_MAX;
  static constexpr std::uint32_t read_back_piece = 256, least_piece = 8;  // sectors

  std::uint64_t choose(std::uint64_t bound);
  void connect();
  void drop(const char* why);
  void work();
  void issue(Task task, bool scripted);
  std::uint64_t send_by_nbd(const Task& task, Slice data);
  bool can_submit() const { return vhost_ ? vhost_->can_submit() : client_->can_submit(); }
  void step_on_vhost();
  void end_on_vhost(const char* why, bool node_knows);

  void begin_session(std::uint64_t position);
  void end_session();
  bool resumes() const;
  std::optional<Time> lost_writes_since() const;
  bool restart_if_lost();
  bool times_out(Time began);

  void ask_for_less();
  Time draw_pause();
  Task draw_task();
  Task draw_large_trim(const Region& region);
  void take(nbd::ClientEffects& effects);
  void check_export_is_current();
  void complete(nbd::Completion& completion);
  void on_promise(const Op& op);
  void wake(Time at);
  AllocatedBlocks* allocated();  // null if the run does not track them
  void leave(const Op& op);
  void lose_as_holder(const Op& op);
  void succeeded_as_holder(const Op& op);
  void gateway_knows(const std::function<bool(const Vm::Lost&)>& of);

  World& world_;
  MachineId id_;
  std::uint32_t number_;
  std::string export_name_;
  std::string name_;
  DeviceModel* model_;
  Site site_;
  std::unique_ptr<nbd::Client> client_;
  std::unique_ptr<VhostVm> vhost_;  // instead of client_
  bool host_lost_power_ = false;
  std::uint64_t gateway_boot_ = 0;  // when it connected
  std::uint64_t log_at_connect_ = 0;
  std::uint32_t process_at_connect_ = 0;  // of its gateway
  Session session_;
  nbd::ClientEffects effects_;
  StreamId stream_ = 0;  // 0: not connected
  StreamId last_stream_ = 0;
  Time connecting_since_ = 0;
  Time retry_at_ = 0;
  Time next_issue_ = 0;
  Time wake_at_ = never;
  Time answered_at_ = 0;
  Time timeout_ = 0;
  MachineId gateway_ = 0;
  bool working_ = true;
  bool takes_nothing_ = false;
  bool judges_asks_ = false;
  std::uint32_t quota_;
  std::uint32_t issued_ = 0;
  std::uint32_t burst_left_ = 0;
  std::vector<Op> open_;
  std::vector<Left> left_;
  Vm vm_;
  StreamId told_ = 0;         // the last of its streams of whose end the other side knows
  bool fences_ = false;       // its disk is one of the run's own, and the plan is kept
  std::vector<Task> script_;  // from the back ...
  std::uint32_t script_piece_ = read_back_piece, script_depth_;  // ... in such pieces, so many at once
  std::deque<Task> asks_;
  std::vector<Answer> answers_;
  std::vector<nbd::Extent> extents_;
  std::optional<MachineId> pinned_;
  std::uint64_t operations_ = 0, errors_ = 0;
};

}  // namespace sd::sim

// The drives that one shard has open, by FileId::disk. The shard makes the calls on the data directory's drive itself,
// since the node cannot outlive that one. Every other drive has a DriveThread.
#pragma once
#include <map>

#include "runtime/node/drive_thread.hpp"
#include "runtime/node/reactor.hpp"

namespace sd::runtime {

class ShardDisks {
 public:
  // All must outlive it. `bell` is the shard's; `poll`: see Polling.
  ShardDisks(Reactor& reactor, BufferPool& pool, Doorbell& bell, Log log, Time poll)
      : reactor_(reactor), pool_(pool), bell_(bell), log_(std::move(log)), poll_(poll) {}

  // Only drive 0 can fail. The error is a sentence for the user. `lock`: see DriveThread::open.
  std::expected<void, std::string> open(std::uint8_t number, DiskDriverOptions options, std::shared_ptr<void> lock);
  // Of a drive other than 0, which need not be open yet.
  DriveThread& thread(std::uint8_t number);
  // Its operations never complete. See DriveThread::close.
  void close(std::uint8_t number, DriveThread::Job last = {});
  void forget_closed();  // call it now and then
  // See close_drives. Drive 0 must respond.
  bool close_all();
  [[nodiscard]] bool has_threads() const { return !threads_.empty(); }

  void start(DiskOp&& op);
  void poll(std::vector<DiskDone>& done, std::size_t budget);
  [[nodiscard]] bool pending() const;
  // Before each wait. Returns the time at which `poll` must be called again.
  Time arm();

  struct Health {
    Time oldest = 0;  // as Node::set_disk_delay wants it
    Latencies syncs;
  };
  [[nodiscard]] std::map<std::uint8_t, Health> health() const;

 private:
  Reactor& reactor_;
  BufferPool& pool_;
  Doorbell& bell_;
  const Log log_;
  const Time poll_;
  std::unique_ptr<DiskDriver> own_;  // of drive 0
  std::map<std::uint8_t, std::unique_ptr<DriveThread>> threads_;
  std::vector<std::unique_ptr<DriveThread>> closing_;
  boost::asio::posix::stream_descriptor event_{reactor_.io()};  // of drive 0
  bool armed_ = false;
};

}  // namespace sd::runtime

// One run of `sheep` on a node: the real Host in a simulated Environment.
#pragma once
#include "proptests/services/world.hpp"

namespace sd::servicesim {

class Process final : public services::Environment, private services::Cluster {
 public:
  Process(World& world, std::size_t index);

  void stop();  // as on SIGTERM
  // The code runs on until its fibers have ended, so that it leaks nothing, but it has no further effect.
  void crash();
  bool crashed() const { return crashed_; }
  bool isolated() const { return sim_.now() < isolated_until; }

  Time now() const override { return sim_.now() + clock_offset_; }
  Time wall_time() const override;
  Tenure tenure() const override { return {freezes > 0 ? 0 : never, removed_at}; }
  std::uint64_t random() override { return sim_.random(); }
  void info(const std::string& line) override;
  void warning(const std::string& line) override { info("warning: " + line); }
  BufferPool& pool() override { return world_.pool; }
  void spawn(Body body) override { sim_.spawn(std::move(body), &lane); }
  void after(Time delay, Job job) override;
  bool stopping() const override { return stopping_; }
  std::shared_ptr<services::Worker> make_worker() override;
  services::Cluster& cluster() override { return *this; }
  Result<std::unique_ptr<services::Vdi>> attach(Fiber& fiber, const std::string& vdi, services::Access access) override;
  std::expected<std::unique_ptr<catalog::BlockDevice>, Status> attach_device(
      const std::string& vdi, const std::function<bool()>& cancelled) override;
  std::expected<Json, services::CallError> call(Fiber& fiber, const services::Holder& holder, const Json& request,
                                                Time timeout) override;

 private:
  Result<Level> level(Fiber& fiber) override;
  Result<bool> has_vdi(Fiber& fiber, const std::string& vdi) override;
  Result<std::vector<std::string>> list_vdis(Fiber& fiber, const std::string& prefix) override;
  Result<void> create_vdi(Fiber& fiber, const std::string& vdi, std::uint64_t size, const std::string& like) override;
  Result<void> snapshot_vdi(Fiber& fiber, const std::string& vdi, const std::string& tag) override;
  Result<std::string> read(Fiber& fiber, const std::string& vdi, std::uint64_t offset, std::uint32_t size) override;
  Result<void> write(Fiber& fiber, const std::string& vdi, std::uint64_t offset, const std::string& bytes) override;
  Result<std::vector<Space>> space(Fiber& fiber, const std::vector<std::string>& vdis) override;
  Result<void> create_vdi_in(Fiber& fiber, const std::string& vdi, std::uint64_t size, const Storage& storage) override;
  Result<void> delete_vdi(Fiber& fiber, const std::string& vdi) override;
  Result<std::vector<std::string>> pools(Fiber& fiber) override;
  Result<Allowance> allowance(Fiber& fiber, const std::string& vdi) override;
  Result<void> charge(Fiber& fiber, const std::string& vdi, std::uint64_t bytes, bool force) override;

  // As ask(), for a command of format level 4. It may also take effect after it has timed out.
  Result<void> propose(Fiber& fiber, const std::function<Status()>& effect);
  Result<void> ask(Fiber& fiber, const std::function<Status()>& effect);
  Result<std::shared_ptr<Attachment>> open(Fiber& fiber, const std::string& vdi, services::Access access,
                                           const std::function<bool()>& cancelled);
  bool drops_message();
  Time message_delay();
  void fire_after(Time delay, std::uint64_t timer);

  World& world_;
  Scheduler& sim_;
  const Time clock_offset_;
  bool stopping_ = false, crashed_ = false;
  std::map<std::uint64_t, Job> timers_;
  std::uint64_t next_timer_ = 0;

 public:
  const std::size_t node;
  const std::string name;
  Lane lane;
  unsigned freezes = 0;  // in progress: it has no lease
  Time removed_at = 0;
  Time isolated_until = 0;  // from the services of other nodes
  services::Host host;      // last: its constructor uses the environment
};

Time wall_time_at(Time now);

}  // namespace sd::servicesim

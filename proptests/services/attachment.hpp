// A process's connection to a VDI. A request takes effect after one latency, and its reply arrives after another.
#pragma once
#include <list>

#include "proptests/services/world.hpp"

namespace sd::servicesim {

class Attachment : public std::enable_shared_from_this<Attachment> {
 public:
  using Done = services::Vdi::Done;
  Attachment(World& world, Process& owner, std::shared_ptr<StoredVdi> attached)
      : process(owner), vdi(std::move(attached)), world_(world) {}

  // Both detach when they are destroyed.
  std::unique_ptr<services::Vdi> as_vdi();
  std::unique_ptr<catalog::BlockDevice> as_device();

  void read(std::uint64_t offset, std::span<std::byte> to, Done done);
  void change(Volume::Change what, Done done);
  void flush(Done done);

  // Releases the lock. Requests in flight report `unavailable`, whether or not they took effect.
  void end();
  void lose();  // ends it as a fault

  Process& process;
  const std::shared_ptr<StoredVdi> vdi;

 private:
  struct InFlight {
    std::uint64_t begin, end;
    Time arrival;
  };
  void send(std::string_view verb, std::uint64_t begin, std::uint64_t end, std::function<Status()> effect, Done done);

  World& world_;
  std::list<InFlight> in_flight_;
  bool ended_ = false, lost_ = false;
};

}  // namespace sd::servicesim

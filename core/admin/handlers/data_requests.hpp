// Requests about the data of a disk, by its name: reads, writes, flushes, discards and checks.
#pragma once
#include "core/admin/call.hpp"

namespace sd::client {

class DataRequests {
 public:
  explicit DataRequests(Call& call) : call_(call) {}

  void on(VdiRead& request);
  void on(VdiWrite& request);
  void on(FlushVdi& request);
  void on(VdiFlush& request);
  void on(VdiDiscard& request);
  void on(VdiCheck& request);
  void on(EntryCheck& request);
  void on(VdiMap& request);
  void on(VdiSources& request);

 private:
  // Whether these objects hold data, or where the data come from.
  void map(const std::string& name, std::uint64_t first, std::uint32_t count, bool sources);
  void check(const cluster::Vdi& vdi, std::uint64_t first);
  Call& call_;
};

}  // namespace sd::client

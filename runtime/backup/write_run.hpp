// The writes of a command to one VDI, over any number of connections. A node fails the flush of a connection whose own
// writes were lost; this also notices the loss of those that other connections and programs have sent.
#pragma once
#include <cstdint>
#include <string>

#include "runtime/backup/vdi_client.hpp"

namespace sd::backup {

class WriteRun {
 public:
  // Call it before the first write.
  WriteRun(VdiClient& client, std::string vdi);
  // Throws unless all writes that were acknowledged so far are durable.
  void flush(VdiClient& client) const;

 private:
  std::uint64_t losses(VdiClient& client) const;

  std::string vdi_;
  std::uint64_t losses_before_;
};

}  // namespace sd::backup

// A VDI that nobody else uses, as a BlockDevice over the client protocol.
#pragma once
#include <exception>
#include <functional>
#include <string>

#include "runtime/backup/write_run.hpp"
#include "runtime/services/env/block_device.hpp"

namespace sd::rescue {

class VdiDevice final : public catalog::BlockDevice {
 public:
  VdiDevice(backup::VdiClient& cluster, const std::string& name)
      : cluster_(cluster), vdi_(backup::find_vdi(cluster, name)), run_(cluster, name) {}

  std::uint64_t size() const override { return vdi_.size; }
  Status read(std::uint64_t offset, std::span<std::byte> to) override;
  Status write(std::span<const Piece> pieces) override;
  Status flush() override;
  Status trim(std::uint64_t offset, std::uint64_t length) override;
  // Exceptions must not pass through SQLite. This throws the one that was reported as `unavailable`, if any.
  void rethrow() const;

 private:
  Status attempt(const std::function<void()>& requests);

  backup::VdiClient& cluster_;
  client::VdiEntry vdi_;
  backup::WriteRun run_;
  std::exception_ptr failure_;
};

}  // namespace sd::rescue

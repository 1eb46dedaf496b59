// A disk of the cluster as a block device that waits: for threads that do nothing else meanwhile.
#pragma once
#include <cstdint>
#include <expected>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "runtime/services/env/block_device.hpp"

namespace sd::catalog {

// What to ask a gateway for, so that nobody else can write to the disk: a former holder's writes are refused from then
// on. The attachment ends with the connection, or with the node that it was made through.
std::string exclusive_export(const std::string& disk);

class DiskDevice final : public BlockDevice {
 public:
  // `gateways` serve NBD, as runtime::parse_gateway has them; the first is asked first. Once the connection has ended
  // every call fails with `unavailable`: what was not flushed may be lost, so whoever uses the disk begins anew. A disk
  // that somebody else has for himself is waited for; `given_up` is asked again and again meanwhile.
  static std::expected<std::unique_ptr<DiskDevice>, Status> open(
      const std::string& export_name, const std::vector<std::string>& gateways,
      const std::function<bool()>& given_up = [] { return false; });
  ~DiskDevice() override;

  std::uint64_t size() const override;
  Status read(std::uint64_t offset, std::span<std::byte> to) override;
  Status write(std::span<const Piece> pieces) override;
  Status flush() override;
  Status write_durably(std::span<const Piece> pieces) override;
  Status trim(std::uint64_t offset, std::uint64_t length) override;
  Status check_attached() override;

 private:
  struct Impl;
  explicit DiskDevice(std::unique_ptr<Impl> impl);
  std::unique_ptr<Impl> impl_;
};

}  // namespace sd::catalog

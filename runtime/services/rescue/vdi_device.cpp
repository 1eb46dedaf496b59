#include "runtime/services/rescue/vdi_device.hpp"

#include <cstring>

#include "runtime/backup/file_io.hpp"
#include "runtime/backup/interruption.hpp"

namespace sd::rescue {

Status VdiDevice::attempt(const std::function<void()>& requests) try {
  rethrow();
  backup::stop_if_interrupted();
  requests();
  return Status::ok;
} catch (const backup::IoError&) {
  return Status::io_error;
} catch (const backup::CommandError&) {
  failure_ = std::current_exception();
  return Status::unavailable;
}

void VdiDevice::rethrow() const {
  if (failure_) std::rethrow_exception(failure_);
}

Status VdiDevice::read(std::uint64_t offset, std::span<std::byte> to) {
  return attempt([&] {
    for (std::uint32_t size = 0; !to.empty(); offset += size, to = to.subspan(size)) {
      size = static_cast<std::uint32_t>(backup::step(offset, offset + to.size()));
      const std::string bytes = cluster_.bytes(cluster_.call_until_done(client::VdiRead{vdi_.name, offset, size}));
      if (bytes.size() != size) throw cluster_.invalid_reply();
      std::memcpy(to.data(), bytes.data(), size);
    }
  });
}

Status VdiDevice::write(std::span<const Piece> pieces) {
  return attempt([&] {
    for (auto [offset, bytes] : pieces)
      for (std::size_t size = 0; !bytes.empty(); offset += size, bytes = bytes.subspan(size)) {
        size = backup::step(offset, offset + bytes.size());
        cluster_.call(client::VdiWrite{vdi_.name, offset, false, {}},
                      {reinterpret_cast<const char*>(bytes.data()), size});
      }
  });
}

Status VdiDevice::flush() {
  return attempt([&] { run_.flush(cluster_); });
}

Status VdiDevice::trim(std::uint64_t offset, std::uint64_t length) {
  return attempt([&] { cluster_.call(client::VdiDiscard{vdi_.name, offset, length}); });
}

}  // namespace sd::rescue

// Image files in formats other than raw, which qemu-img reads and writes. All functions throw CommandError.
#pragma once
#include <cstdint>
#include <string>

#include "apps/dog/client.hpp"

namespace sd::dog {

struct QemuImage {
  std::string path;  // absolute, since qemu-img takes what precedes a colon in any other path for a protocol
  std::string format;
};

// The size of the disk in the image. Refuses an image that is corrupt or truncated, and one that takes data from other
// files unless `allow_backing`.
std::uint64_t examine_image(const QemuImage& image, bool allow_backing);

// Into a VDI that exists and is large enough. The data are durable when it returns.
void copy_image_to_vdi(const Options& options, Client& client, const QemuImage& image, const std::string& vdi);
void copy_vdi_to_image(const Options& options, Client& client, const std::string& vdi, const QemuImage& image);

}  // namespace sd::dog

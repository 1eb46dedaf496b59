#include "core/control/former_drives.hpp"

#include <algorithm>

namespace sd::control {

// The number of former drives; the short id, the flag and the path of each; the path of each drive in use. A path is
// one byte of length and the text.
void encode_drive_paths(const DrivePaths& paths, std::size_t room, std::string& out) {
  std::size_t spare = room - min_drive_paths_size(paths.former.size(), paths.used.size());
  Writer w(out);
  const auto write_path = [&](const std::string& path) {
    const std::size_t size = path.size() <= std::min<std::size_t>(spare, UINT8_MAX) ? path.size() : 0;
    spare -= size;
    w.u8(static_cast<std::uint8_t>(size));
    out.append(path, 0, size);
  };
  w.u8(static_cast<std::uint8_t>(paths.former.size()));
  for (const FormerDrive& drive : paths.former) {
    w.u32(drive.short_id);
    w.boolean(drive.failed);
    write_path(drive.path);
  }
  for (const std::string& path : paths.used) write_path(path);
}

DrivePaths decode_drive_paths(Reader& in, std::size_t used) {
  const auto read_path = [&] {
    std::string path(in.u8(), '\0');
    for (char& c : path) c = static_cast<char>(in.u8());
    return path;
  };
  DrivePaths paths;
  const std::size_t former = in.u8();
  if (former > max_former_drives) in.fail();
  while (paths.former.size() < former && !in.failed()) {
    FormerDrive& drive = paths.former.emplace_back();
    drive.short_id = in.u32();
    drive.failed = in.boolean();
    drive.path = read_path();
  }
  while (paths.used.size() < used) paths.used.push_back(read_path());
  return paths;
}

}  // namespace sd::control

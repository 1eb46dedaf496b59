#include "apps/dog/setup/new_drive.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "apps/child_process/child_process.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/node/drives.hpp"
#include "runtime/node/block_devices.hpp"
#include "runtime/node/extent_device.hpp"

namespace sd::dog {

// All partitions of a drive share its ID_SERIAL. A kernel name may pass to another device, so it is the last resort.
static std::string udev_match(const std::string& device) {
  const auto is_literal = [](const std::string& text) {
    return !text.empty() && text.find_first_of("\"\\*?[|") == std::string::npos;
  };
  for (const std::string key : {"DM_UUID", "MD_UUID", "ID_PART_ENTRY_UUID", "ID_SERIAL"}) {
    const std::string value = runtime::udev_property(device, key);
    const bool is_partition = !runtime::udev_property(device, "ID_PART_ENTRY_NUMBER").empty();
    if (!is_literal(value) || (is_partition && (key == "ID_SERIAL" || key == "MD_UUID"))) continue;
    return fmt::format(R"({}ENV{{{}}}=="{}")", is_partition ? "" : R"(ENV{DEVTYPE}=="disk", )", key, value);
  }
  fmt::print(stderr, "warning: {} has no serial number, so its permissions last only while it keeps its kernel name\n",
             device);
  return fmt::format(R"(KERNEL=="{}")", std::filesystem::canonical(device).filename().string());
}

NewDrive examine_new_drive(const std::string& path, bool wipe) {
  namespace fs = std::filesystem;
  const std::string whole = whole_path(path);
  if (runtime::names_device(whole)) {
    const runtime::DeviceContents contents = must(runtime::contents_of_device(whole));
    if (!contents.data.empty() && !wipe)
      throw CommandError(exit_code::failed, contents.data + "; nothing was changed. --wipe destroys its contents");
    return {whole, true, !contents.data.empty(), contents.size};
  }
  const auto is_data = [](const fs::directory_entry& each) { return each.path().filename() != "lost+found"; };
  if (!fs::is_directory(whole) || std::ranges::any_of(fs::directory_iterator(whole), is_data))
    throw CommandError(exit_code::failed,
                       whole + " is neither a block device nor an empty directory; nothing was changed");
  return {whole};
}

void give_to_service(const Machine& machine, const NewDrive& drive) {
  const std::filesystem::path rules = machine.config_directory.parent_path() / "udev/rules.d/99-sheepdog-drives.rules";
  if (drive.is_device) {
    const std::string rule = fmt::format(R"(SUBSYSTEM=="block", {}, OWNER="sheepdog")", udev_match(drive.path)) + "\n";
    std::filesystem::create_directories(rules.parent_path());
    if (const std::string before = text_of_file(rules); !before.contains(rule))
      write_durably(rules, before + (before.empty() || before.ends_with('\n') ? "" : "\n") + rule, 0644);
    // Otherwise udev would restore the old owner at the device's next event.
    if (std::filesystem::exists("/run/udev/control")) run_child({"udevadm", "control", "--reload"});
  }
  machine.give(drive.path);
}

void wipe_new_drive(const NewDrive& drive) {
  const auto image = must(runtime::ExtentImage::open(drive.path, runtime::ExtentImage::Access::write));
  must(image->format(runtime::DriveOptions().journal_bytes, ""));
}

}  // namespace sd::dog

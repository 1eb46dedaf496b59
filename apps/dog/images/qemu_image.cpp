#include "apps/dog/images/qemu_image.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <map>
#include <nlohmann/json.hpp>
#include <vector>

#include "apps/child_process/child_process.hpp"
#include "apps/dog/guests/qemu_nbd.hpp"
#include "core/services/http/json.hpp"
#include "runtime/backup/file_io.hpp"
#include "runtime/backup/write_run.hpp"

namespace sd::dog {

namespace {

void run_qemu_img(std::vector<std::string> arguments, const ChildOutput& output = {}) {
  arguments.insert(arguments.begin(), "qemu-img");
  if (run_child(arguments, output) != 0)
    throw CommandError(exit_code::failed, fmt::format("{} failed; see its output above", arguments.front()));
}

// A list: the image, and with `chain` its backing files.
nlohmann::json image_info(const QemuImage& image, bool chain) {
  constexpr std::size_t max_bytes = 16u << 20;
  std::vector<std::string> arguments{"info", "--output=json", "-f", image.format, image.path};
  if (chain) arguments.push_back("--backing-chain");
  std::string text;
  run_qemu_img(arguments, {[&](std::string_view line) { text += line.substr(0, max_bytes - text.size()); }});
  if (!chain) text = "[" + text + "]";
  auto info = http::parse_json(text, {.bytes = text.size(), .depth = 32, .values = 1u << 20}).value_or(nullptr);
  if (!info.is_array() || info.empty() || !info[0].contains("virtual-size"))
    throw CommandError(exit_code::system, "qemu-img did not report the size of the image");
  return info;
}

nlohmann::json format_details(const nlohmann::json& info) {
  return info.value(nlohmann::json::json_pointer("/format-specific/data"), nlohmann::json::object());
}

// The files that hold the image's own data, each by the offset in the disk at which its part begins.
std::map<std::uint64_t, std::string> data_files(const nlohmann::json& info) {
  const nlohmann::json details = format_details(info);
  std::map<std::uint64_t, std::string> files{{0, details.value("data-file", info.value("filename", ""))}};
  std::uint64_t offset = 0;
  for (const auto& extent : details.value("extents", nlohmann::json::array())) {
    files[offset] = extent.value("filename", "");
    offset += extent.value("virtual-size", std::uint64_t{0});
  }
  return files;
}

// Empty if the image is complete in itself.
std::string other_file_of(const nlohmann::json& info) {
  if (info.contains("backing-filename")) return info.value("backing-filename", "");
  for (const auto& [offset, file] : data_files(info))
    if (file != info.value("filename", "")) return file;
  return {};
}

void expect_consistent(const nlohmann::json& info) {
  constexpr int only_leaks = 3, cannot_be_checked = 63;  // exit codes in qemu-img(1)
  const std::string path = info.value("filename", "");
  const int code = run_child({"qemu-img", "check", "-q", "-f", info.value("format", ""), path}, {.hide_errors = true});
  if ((code != 0 && code != only_leaks && code != cannot_be_checked) || format_details(info).value("corrupt", false))
    throw CommandError(exit_code::failed,
                       fmt::format("{} is corrupt or incomplete; `qemu-img check` shows the errors", path));
}

// QEMU reads zeros past the end of a file, and its check misses that for some formats and for the last cluster of all.
void expect_all_data_present(const nlohmann::json& info) {
  std::map<std::uint64_t, std::uint64_t> file_sizes;  // keys as in data_files
  for (const auto& [offset, path] : data_files(info)) {
    const FileDescriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
    // No limit applies to a file that is not local.
    file_sizes[offset] = file.fd < 0 ? UINT64_MAX : static_cast<std::uint64_t>(::lseek(file.fd, 0, SEEK_END));
  }
  bool truncated = false;
  const auto check_extent = [&](std::string_view line) {  // one flat object a line
    const std::size_t open = line.find('{'), close = line.rfind('}');
    if (open == line.npos || close == line.npos) return;
    const auto extent = nlohmann::json::parse(line.substr(open, close + 1 - open), nullptr, false);
    if (!extent.contains("offset") || !extent.value("data", false) || extent.value("depth", 0) != 0) return;
    const auto number = [&](const char* key) { return extent.value(key, std::uint64_t{0}); };
    if (number("offset") + number("length") > std::prev(file_sizes.upper_bound(number("start")))->second)
      truncated = true;
  };
  const std::string path = info.value("filename", "");
  run_qemu_img({"map", "--output=json", "-f", info.value("format", ""), path}, {check_extent});
  if (truncated)
    throw CommandError(exit_code::failed,
                       fmt::format("{} is incomplete: it refers to data past the end of the file", path));
}

void convert_by_nbd(const NbdAccess& nbd, std::vector<std::string> arguments) {
  arguments.insert(arguments.begin(), nbd.arguments().begin(), nbd.arguments().end());
  arguments.insert(arguments.begin(), "convert");
  run_qemu_img(std::move(arguments));
}

}  // namespace

std::uint64_t examine_image(const QemuImage& image, bool allow_backing) {
  nlohmann::json chain = image_info(image, false);
  if (const std::string other = other_file_of(chain[0]); !other.empty()) {
    if (!allow_backing)
      throw CommandError(exit_code::failed,
                         fmt::format("{} refers to another file, {}; to allow reading that file, pass --allow-backing",
                                     image.path, other));
    chain = image_info(image, true);
  }
  for (const auto& info : chain) {
    if (info.value("format", "") == "raw") continue;
    expect_consistent(info);
    expect_all_data_present(info);
  }
  return chain[0]["virtual-size"].get<std::uint64_t>();
}

void copy_image_to_vdi(const Options& options, Client& client, const QemuImage& image, const std::string& vdi) {
  const NbdAccess nbd(options, client, vdi);
  const backup::WriteRun run(client, vdi);
  convert_by_nbd(nbd, {"-n", "--target-image-opts", "-f", image.format, image.path, nbd.image_options()});
  run.flush(client);  // qemu-img convert does not flush
}

void copy_vdi_to_image(const Options& options, Client& client, const std::string& vdi, const QemuImage& image) {
  const NbdAccess nbd(options, client, vdi);
  convert_by_nbd(nbd, {"--image-opts", "-O", image.format, nbd.image_options(), image.path});
}

}  // namespace sd::dog

// dog vdi read, write, export, import: the bytes of disks, to and from files and programs.
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <filesystem>
#include <memory>
#include <nlohmann/json.hpp>
#include <vector>

#include "apps/dog/cluster/pools.hpp"
#include "apps/dog/commands.hpp"
#include "apps/dog/images/image_format.hpp"
#include "apps/dog/images/output_file.hpp"
#include "apps/dog/images/qemu_image.hpp"
#include "apps/dog/output/progress.hpp"
#include "apps/dog/vdi/commands_limit.hpp"
#include "apps/dog/vdi/internal_guard.hpp"
#include "core/api/printable_text.hpp"
#include "core/api/size_text.hpp"
#include "runtime/backup/interruption.hpp"
#include "runtime/backup/transfer.hpp"
#include "runtime/backup/vdi_settings.hpp"

namespace sd::dog {

namespace {

struct DataArguments {
  std::string name, offset, length, file, format;
  unsigned copies = 0;
  std::string policy, pool = "default";
  bool force = false, skip_lost = false, allow_backing = false;
};

// The range that OFFSET and LENGTH name; without LENGTH to the end of the VDI.
struct Range {
  std::uint64_t begin = 0, end = 0;
};
Range range_of(const client::VdiEntry& vdi, const DataArguments& arguments) {
  Range range{0, vdi.size};
  const auto size = client::format_size(vdi.size);
  if (!arguments.offset.empty()) range.begin = size_argument(arguments.offset, "offset");
  if (range.begin > vdi.size)
    throw CommandError(exit_code::usage,
                       fmt::format("offset {} is beyond the end of the VDI, whose size is {} ({} bytes)",
                                   arguments.offset, size, vdi.size));
  if (!arguments.length.empty()) {
    const std::uint64_t length = size_argument(arguments.length, "length");
    if (length > vdi.size - range.begin)
      throw CommandError(
          exit_code::usage,
          fmt::format("the range extends beyond the end of the VDI, whose size is {} ({} bytes)", size, vdi.size));
    range.end = range.begin + length;
  }
  return range;
}

void copy_out(const Options& options, const std::string& name, const Range& range, int fd, bool skip_lost = false) {
  Progress progress("Reading", range.end - range.begin);
  const Options patient = allowing_for_limits(options, name);
  DiskReader reader(context_of(patient), name, range.begin, range.end);
  std::atomic<std::uint64_t> lost = 0;
  if (skip_lost) reader.skip_lost(lost);
  SparseFile file(fd);
  while (const auto piece = reader.next()) {
    if (piece->data.empty())
      file.zeros(piece->length);
    else
      file.write(piece->data);
    progress.add(piece->length);
  }
  file.finish();
  if (lost > 0)
    fmt::print(stderr, "warning: {} could not be read and was replaced with zeros\n", client::format_size(lost));
}

void read(const Options& options, Client& client, const DataArguments& arguments) {
  if (isatty(STDOUT_FILENO) == 1)
    throw CommandError(exit_code::usage, "refusing to write VDI data to a terminal; redirect the output: > FILE");
  const auto vdi = find_vdi(client, arguments.name);
  copy_out(options, vdi.name, range_of(vdi, arguments), STDOUT_FILENO, arguments.skip_lost);
  expect_still_there(client, vdi);
}

// Until the range is full or the file ends; returns how many bytes came. `head` was read from the file before.
std::uint64_t copy_in(const Options& options, Client& client, const client::VdiEntry& vdi, const Range& range, int fd,
                      std::uint64_t expected, std::string head = {}) {
  Progress progress("Writing", expected);
  const Options patient = allowing_for_limits(options, vdi.name);
  DiskWriter writer(context_of(patient), vdi.name);
  // A disk that has taken the name meanwhile must not get all the rest.
  auto looked = Clock::now();
  const auto look_now_and_then = [&] {
    if (Clock::now() - looked < std::chrono::seconds(1)) return;
    expect_still_there(client, vdi);
    looked = Clock::now();
  };
  std::uint64_t at = range.begin;
  while (at < range.end) {
    if (const std::uint64_t hole = skip_hole(fd, range.end - at); hole > 0) {
      look_now_and_then();
      writer.zeros(at, hole);
      at += hole;
      progress.add(hole);
      continue;
    }
    const std::size_t wanted = step(at, range.end), begun = head.size();
    std::string data = std::exchange(head, {});
    data.resize(wanted);
    data.resize(begun + read_fully(fd, data.data() + begun, wanted - begun));
    const std::size_t have = data.size();
    look_now_and_then();
    if (have > 0) writer.write(at, std::move(data));
    at += have;
    progress.add(have);
    if (have < wanted) break;
  }
  writer.finish();
  expect_still_there(client, vdi);
  return at - range.begin;
}

bool has_more(int fd) {
  char more = 0;
  return read_fully(fd, &more, 1) > 0;
}

void write(const Options& options, Client& client, const DataArguments& arguments) {
  if (isatty(STDIN_FILENO) == 1)
    throw CommandError(exit_code::usage, "refusing to read VDI data from a terminal; redirect the input: < FILE");
  const auto vdi = find_vdi(client, arguments.name);
  if (vdi.snapshot)
    throw CommandError(exit_code::failed,
                       fmt::format("'{}' is a snapshot and is read-only; create a writable copy with `dog vdi clone`",
                                   arguments.name));
  expect_not_internal(client, vdi.name, true);
  const Range range = range_of(vdi, arguments);
  const std::uint64_t room = range.end - range.begin;
  if (room == 0 && arguments.length.empty())
    throw CommandError(exit_code::usage,
                       fmt::format("offset {} is the end of the VDI; nothing can be written there", arguments.offset));
  struct stat file{};
  const bool regular = fstat(STDIN_FILENO, &file) == 0 && S_ISREG(file.st_mode);
  const std::uint64_t written = copy_in(options, client, vdi, range, STDIN_FILENO,
                                        !arguments.length.empty() ? room
                                        : regular                 ? static_cast<std::uint64_t>(file.st_size)
                                                                  : 0);
  if (written < room && !arguments.length.empty())
    throw CommandError(
        exit_code::failed,
        fmt::format("standard input ended after {} of {} bytes; those bytes were written", written, room));
  if (arguments.length.empty() && written == room && has_more(STDIN_FILENO))
    throw CommandError(
        exit_code::full,
        fmt::format("standard input is larger than the space in the VDI; the first {} bytes were written", written));
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name}, {"offset", range.begin}, {"written", written}}).dump(2));
}

// --- Images

bool is_raw(const std::string& format) { return format == "raw"; }

void export_image(const Options& options, Client& client, const DataArguments& arguments) {
  const auto vdi = find_vdi(client, arguments.name);
  const bool to_stdout = arguments.file == "-";
  const std::string format = !arguments.format.empty()            ? arguments.format
                             : arguments.file.ends_with(".qcow2") ? "qcow2"
                                                                  : "raw";
  if (to_stdout && !is_raw(format))
    throw CommandError(exit_code::usage,
                       "only a raw image can be written to standard output; other formats need a file");
  if (to_stdout) return read(options, client, arguments);
  const Interruptible interruptible;
  OutputFile file(arguments.file, arguments.force);
  if (is_raw(format))
    copy_out(options, arguments.name, {0, vdi.size}, file.fd(), arguments.skip_lost);
  else
    copy_vdi_to_image(options, client, arguments.name, {file.path(), format});
  expect_still_there(client, vdi);
  file.commit();
  struct stat made{};
  ::stat(arguments.file.c_str(), &made);
  const auto taken = static_cast<std::uint64_t>(made.st_blocks) * 512;
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name},
                             {"file", arguments.file},
                             {"format", format},
                             {"size", vdi.size},
                             {"allocated", taken}})
                           .dump(2));
  else
    fmt::print("Exported VDI '{}' ({}) to {}, with {} allocated.\n", client::printable(arguments.name),
               client::format_size(vdi.size), arguments.file, client::format_size(taken));
}

// Without --format: refuses whatever is neither raw nor qcow2. Other formats must be named, since a guest can make its
// raw disk look like any of them.
std::string detected_format(const std::string& file, std::string_view head, std::string_view tail, bool is_file) {
  using Kind = ImageFormat::Kind;
  const auto refuse = [&](const std::string& why) {
    return CommandError(exit_code::usage, fmt::format("{} {}. To import the bytes unchanged: --format raw",
                                                      file == "-" ? "standard input" : file, why));
  };
  const auto [kind, name] = detect_format(head, tail);
  if (kind == Kind::packed)
    throw refuse(fmt::format("is compressed or archived ({}): unpack it and import the image", name));
  if (kind == Kind::document) throw refuse(fmt::format("is a document ({}), not a VM image", name));
  if (name != "raw" && !is_file) throw refuse(fmt::format("is not a raw image, and {} needs a file", name));
  if (name != "raw" && name != "qcow2") throw refuse(fmt::format("looks like a {0} image: pass --format {0}", name));
  if (const auto suffix = non_raw_suffix(file); name == "raw" && !suffix.empty())
    throw refuse(fmt::format("ends in {}, but has no known header: it may be damaged or incomplete", suffix));
  return std::string(name);
}

// Without --format: refuses a raw image of `bytes` that is known to be truncated. A pipe that `ended_early`, short of
// --size, must also end with a whole sector.
void expect_whole_raw(std::string_view head, std::uint64_t bytes, bool ended_early) {
  const std::uint64_t whole_sectors = (bytes + limits::sector_size - 1) / limits::sector_size * limits::sector_size;
  const std::uint64_t needed = std::max(size_by_layout(head), ended_early ? whole_sectors : 0);
  if (bytes < needed)
    throw CommandError(exit_code::failed,
                       fmt::format("the image is incomplete: it ends after {} bytes and needs at least {}. To import "
                                   "it anyway: --format raw",
                                   bytes, needed));
}

// The last sector before `end`.
std::string tail_of_file(int fd, off_t begin, off_t end) {
  std::string tail(limits::sector_size, '\0');
  ::lseek(fd, std::max<off_t>(begin, end - limits::sector_size), SEEK_SET);
  tail.resize(read_fully(fd, tail.data(), tail.size()));
  return tail;
}
std::string tail_of_vdi(const Options& options, const std::string& name, std::uint64_t end) {
  std::string tail;
  DiskReader reader(context_of(options), name, end - std::min<std::uint64_t>(end, limits::sector_size), end);
  while (const auto piece = reader.next()) tail += piece->data.empty() ? std::string(piece->length, '\0') : piece->data;
  return tail;
}

// What a file is checked for before the import, a pipe is checked for when its `bytes` have arrived.
void check_piped_image(const Options& options, const DataArguments& arguments, std::string_view head,
                       std::uint64_t bytes, std::uint64_t size) {
  if (arguments.format.empty()) {
    detected_format(arguments.file, head, tail_of_vdi(options, arguments.name, bytes), false);
    expect_whole_raw(head, bytes, bytes < size_argument(arguments.length, "size"));
  }
  if (size - bytes >= limits::sector_size)
    fmt::print(stderr,
               "warning: the input ended after {} of {} bytes; the rest of the VDI is zeros. If the image is larger, "
               "the import is incomplete\n",
               bytes, size);
}

// `holds`: the bytes of the image, if they are known beforehand.
std::uint64_t import_size(const DataArguments& arguments, std::optional<std::uint64_t> holds) {
  if (!holds && arguments.length.empty())
    throw CommandError(exit_code::usage, "the size of piped input is unknown; pass --size");
  const std::uint64_t size = arguments.length.empty() ? *holds : size_argument(arguments.length, "size");
  if (size < holds.value_or(0))
    throw CommandError(exit_code::usage,
                       fmt::format("{} is {} ({} bytes), which is larger than --size {}", arguments.file,
                                   client::format_size(*holds), *holds, arguments.length));
  if (size == 0) throw CommandError(exit_code::usage, fmt::format("{} is empty", arguments.file));
  return (size + limits::sector_size - 1) / limits::sector_size * limits::sector_size;
}

void import_image(const Options& options, Client& client, const DataArguments& arguments) {
  expect_name(arguments.name);
  const bool from_stdin = arguments.file == "-";
  const FileDescriptor file(from_stdin ? ::dup(STDIN_FILENO) : ::open(arguments.file.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat about{};
  if (file.fd < 0 || ::fstat(file.fd, &about) != 0)
    throw CommandError(exit_code::system, fmt::format("cannot read {}: {}", arguments.file, std::strerror(errno)));
  const bool seekable = S_ISREG(about.st_mode) || S_ISBLK(about.st_mode);
  if (!seekable) import_size(arguments, std::nullopt);  // complains before anything is waited for
  const off_t begin = ::lseek(file.fd, 0, SEEK_CUR);
  std::string head(image_head_bytes, '\0');
  head.resize(read_fully(file.fd, head.data(), head.size()));
  if (head.empty())
    throw CommandError(exit_code::usage, fmt::format("{} is empty", from_stdin ? "standard input" : arguments.file));
  const off_t end = seekable ? ::lseek(file.fd, 0, SEEK_END) : 0;
  const bool is_file = seekable && !from_stdin;
  const std::string format =
      !arguments.format.empty()
          ? arguments.format
          : detected_format(arguments.file, head, seekable ? tail_of_file(file.fd, begin, end) : "", is_file);
  if (!is_raw(format) && !is_file)
    throw CommandError(exit_code::usage,
                       fmt::format("only a raw image can come from standard input or a pipe: {} needs a file", format));
  const QemuImage image{std::filesystem::absolute(arguments.file), format};
  std::optional<std::uint64_t> holds;
  if (!is_raw(format)) {
    holds = examine_image(image, arguments.allow_backing);
  } else if (seekable) {
    holds = static_cast<std::uint64_t>(end - begin);
    if (arguments.format.empty()) expect_whole_raw(head, *holds, false);
    ::lseek(file.fd, begin, SEEK_SET);
  }
  const std::uint64_t size = import_size(arguments, holds);

  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  const Interruptible interruptible;
  create_in_pool(client, arguments.name, size, arguments.pool, wish);
  const auto vdi = find_changed(client, arguments.name, "the VDI was created");
  try {
    if (is_raw(format)) {
      const std::string unwritten = seekable ? "" : head;
      const std::uint64_t bytes = copy_in(options, client, vdi, {0, size}, file.fd, size, unwritten.substr(0, size));
      if (bytes == size && (unwritten.size() > size || has_more(file.fd)))
        throw CommandError(exit_code::full,
                           fmt::format("the image is larger than {}; nothing was imported", client::format_size(size)));
      if (!seekable) check_piped_image(options, arguments, head, bytes, size);
    } else {
      copy_image_to_vdi(options, client, image, arguments.name);
      expect_still_there(client, vdi);
    }
    if (seekable && ::lseek(file.fd, 0, SEEK_END) != end)
      throw CommandError(exit_code::failed,
                         fmt::format("{} changed its size during the import; nothing was imported", arguments.file));
  } catch (const CommandError&) {
    if (is_still_there(client, vdi)) delete_permanently(client, arguments.name);  // half of an image is worth nothing
    throw;
  }
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name}, {"size", size}, {"format", format}}).dump(2));
  else
    fmt::print("Imported {} ({}) as VDI '{}': {}.\n", arguments.file, format, client::printable(arguments.name),
               client::format_size(size));
}

}  // namespace

void add_data_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<DataArguments>();
  const auto command = [&](const char* name, const char* what) {
    return add_vdi_command(*vdi, name, what, arguments->name);
  };
  const auto range = [&](CLI::App* sub) {
    sub->add_option("offset", arguments->offset, "Start offset, in bytes or with K, M, G, T or P; default: 0")
        ->type_name("OFFSET");
    sub->add_option("length", arguments->length, "Number of bytes; default: to the end")->type_name("LENGTH");
  };
  const auto format = [&](CLI::App* sub) {
    sub->add_option("--format", arguments->format,
                    "Image format: raw, or one that qemu-img supports, such as qcow2; default: detected")
        ->type_name("FORMAT");
  };

  const auto skip_lost = [arguments](CLI::App* sub) {
    sub->add_flag("--skip-lost", arguments->skip_lost, "Replace unreadable data with zeros, and report the amount");
  };
  auto* sub = command("read", "Write the contents of a VDI to standard output");
  sub->footer(examples({{"dog vdi read vm1 > vm1.raw", "the whole VDI, as a sparse file"},
                        {"dog vdi read vm1 1G 64M > part.raw", "64 MiB from offset 1 GiB"}}));
  range(sub);
  skip_lost(sub);
  sub->callback([&options, &client, arguments] { read(options, client, *arguments); });

  sub = command("write", "Write standard input to a VDI and flush it");
  sub->footer(examples({{"dog vdi write vm1 < vm1.raw", "from offset 0; zeros take no space"},
                        {"dog vdi write vm1 1G < part.raw", "from offset 1 GiB"}}));
  range(sub);
  sub->callback([&options, &client, arguments] { write(options, client, *arguments); });

  sub = command("export", "Export a VDI to an image file");
  sub->footer(examples({{"dog vdi export vm1 vm1.raw", "a sparse raw image"},
                        {"dog vdi export vm1 vm1.qcow2", "needs qemu-img and a node that serves NBD"}}));
  sub->add_option("file", arguments->file, "File to create, or - for standard output")->required()->type_name("FILE");
  format(sub);
  sub->add_flag("--force", arguments->force, "Replace the file if it exists");
  skip_lost(sub);
  sub->callback([&options, &client, arguments] { export_image(options, client, *arguments); });

  sub = vdi->add_subcommand("import", "Create a VDI from an image file or a block device");
  sub->footer(examples({{"dog vdi import debian.qcow2 debian", "needs qemu-img and a node that serves NBD"},
                        {"dog vdi import /dev/sdb old --copies 2", "a block device; zeros take no space"},
                        {"zcat vm1.gz | dog vdi import - vm1 --size 20G", "from a pipe"}}));
  sub->add_option("file", arguments->file, "Image file, or - for standard input")->required()->type_name("FILE");
  sub->add_option("name", arguments->name, "Name of the new VDI")->required()->type_name("NAME");
  sub->add_option("--size", arguments->length, "Size of the VDI, at least that of the image")->type_name("SIZE");
  sub->add_flag("--allow-backing", arguments->allow_backing,
                "Allow reading files that the image refers to, such as a backing file");
  format(sub);
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: the pool's");
  add_pool_option(sub, arguments->pool, "Pool that stores the VDI")->capture_default_str();
  sub->callback([&options, &client, arguments] { import_image(options, client, *arguments); });
}

}  // namespace sd::dog

// dog vdi read, write, export, import: the bytes of disks, to and from files and programs.
#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <memory>
#include <nlohmann/json.hpp>
#include <vector>

#include "apps/dog/commands.hpp"
#include "apps/dog/interruption.hpp"
#include "apps/dog/progress.hpp"
#include "apps/dog/transfer.hpp"
#include "core/client/printable_text.hpp"
#include "core/client/size_text.hpp"

extern char** environ;

namespace sd::dog {

namespace {

struct DataArguments {
  std::string name, offset, length, file, format;
  unsigned copies = 0;
  std::string policy;
  bool force = false, skip_lost = false;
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
    throw CommandError(exit_code::usage, fmt::format("offset {} lies behind the VDI, which holds {} ({} bytes)",
                                                     arguments.offset, size, vdi.size));
  if (!arguments.length.empty()) {
    const std::uint64_t length = size_argument(arguments.length, "length");
    if (length > vdi.size - range.begin)
      throw CommandError(exit_code::usage,
                         fmt::format("the range ends behind the VDI, which holds {} ({} bytes)", size, vdi.size));
    range.end = range.begin + length;
  }
  return range;
}

void copy_out(const Options& options, const std::string& name, const Range& range, int fd, bool skip_lost = false) {
  Progress progress("Reading", range.end - range.begin);
  DiskReader reader(options, name, range.begin, range.end);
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
    fmt::print(stderr, "warning: {} could not be read; zeros are in their place\n", client::format_size(lost));
}

void read(const Options& options, Client& client, const DataArguments& arguments) {
  if (isatty(STDOUT_FILENO) == 1)
    throw CommandError(exit_code::usage,
                       "a terminal is no place for a disk's bytes; send them to a file or a program: > FILE");
  copy_out(options, arguments.name, range_of(find_vdi(client, arguments.name), arguments), STDOUT_FILENO,
           arguments.skip_lost);
}

// Until the range is full or the file ends; returns how many bytes came.
std::uint64_t copy_in(const Options& options, const std::string& name, const Range& range, int fd,
                      std::uint64_t expected) {
  Progress progress("Writing", expected);
  DiskWriter writer(options, name);
  std::uint64_t at = range.begin;
  while (at < range.end) {
    if (const std::uint64_t hole = skip_hole(fd, range.end - at); hole > 0) {
      writer.zeros(at, hole);
      at += hole;
      progress.add(hole);
      continue;
    }
    std::string data(step(at, range.end), '\0');
    const std::size_t wanted = data.size();
    data.resize(read_fully(fd, data.data(), wanted));
    const std::size_t have = data.size();
    if (have > 0) writer.write(at, std::move(data));
    at += have;
    progress.add(have);
    if (have < wanted) break;
  }
  writer.finish();
  return at - range.begin;
}

void write(const Options& options, Client& client, const DataArguments& arguments) {
  if (isatty(STDIN_FILENO) == 1)
    throw CommandError(exit_code::usage, "the bytes come from standard input: < FILE, or a program's output");
  const auto vdi = find_vdi(client, arguments.name);
  if (vdi.snapshot)
    throw CommandError(exit_code::failed,
                       fmt::format("'{}' is a snapshot, which never changes; `dog vdi clone` makes a "
                                   "disk of it that can be written",
                                   arguments.name));
  const Range range = range_of(vdi, arguments);
  const std::uint64_t room = range.end - range.begin;
  if (room == 0 && arguments.length.empty())
    throw CommandError(exit_code::usage,
                       fmt::format("offset {} is the end of the VDI: nothing fits behind it", arguments.offset));
  struct stat file{};
  const bool regular = fstat(STDIN_FILENO, &file) == 0 && S_ISREG(file.st_mode);
  const std::uint64_t written = copy_in(options, arguments.name, range, STDIN_FILENO,
                                        !arguments.length.empty() ? room
                                        : regular                 ? static_cast<std::uint64_t>(file.st_size)
                                                                  : 0);
  if (written < room && !arguments.length.empty())
    throw CommandError(exit_code::failed,
                       fmt::format("standard input ended after {} bytes, of {}; those were written", written, room));
  char more = 0;
  if (arguments.length.empty() && written == room && read_fully(STDIN_FILENO, &more, 1) > 0)
    throw CommandError(exit_code::full,
                       fmt::format("standard input holds more than fits; the first {} bytes were written", written));
  if (options.json)
    fmt::print("{}\n", json({{"name", arguments.name}, {"offset", range.begin}, {"written", written}}).dump(2));
}

// --- Images

// Runs a program to its end. Its standard output, if it is wanted.
std::string run(const std::vector<std::string>& words, bool wants_output = false) {
  std::vector<char*> argv;
  for (const std::string& word : words) argv.push_back(const_cast<char*>(word.c_str()));
  argv.push_back(nullptr);
  int ends[2] = {-1, -1};
  if (wants_output && ::pipe2(ends, O_CLOEXEC) != 0)
    throw CommandError(exit_code::system, fmt::format("cannot make a pipe: {}", std::strerror(errno)));
  const FileDescriptor from(ends[0]);
  posix_spawn_file_actions_t actions;
  ::posix_spawn_file_actions_init(&actions);
  if (wants_output) ::posix_spawn_file_actions_adddup2(&actions, ends[1], STDOUT_FILENO);
  pid_t child = 0;
  const int error = ::posix_spawnp(&child, argv.front(), &actions, nullptr, argv.data(), environ);
  ::posix_spawn_file_actions_destroy(&actions);
  if (wants_output) ::close(ends[1]);
  if (error != 0)
    throw CommandError(exit_code::system,
                       fmt::format("cannot run {}: {}{}", words.front(), std::strerror(error),
                                   error == ENOENT ? "; it is part of qemu-utils. Raw images need none" : ""));
  std::string output;
  char buffer[4096];
  while (wants_output) {
    const std::size_t n = read_fully(from.fd, buffer, sizeof buffer);
    output.append(buffer, n);
    if (n < sizeof buffer) break;
  }
  int status = 0;
  while (::waitpid(child, &status, 0) < 0 && errno == EINTR) {
  }
  if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
    throw CommandError(exit_code::failed, fmt::format("{} failed; what it said is above", words.front()));
  return output;
}

// How qemu-img reaches the disk: by NBD, at a node that serves it.
std::string nbd_options(const Options& options, Client& client, const std::string& disk) {
  for (const auto& answer : ask_all_nodes<client::NodeReport>(options, cluster_report(client), client::NodeDetail{})) {
    if (!answer.report || answer.report->nbd_port == 0 || !answer.report->serving) continue;
    const auto host = runtime::split_address(answer.node.address, {}).value().host;
    // A comma ends a value, unless there are two.
    std::string name;
    for (const char c : disk) name += c == ',' ? std::string(",,") : std::string(1, c);
    return fmt::format("driver=raw,file.driver=nbd,file.host={},file.port={},file.reconnect-delay=60,file.export={}",
                       host, answer.report->nbd_port, name);
  }
  throw CommandError(exit_code::failed,
                     "no node serves NBD, which qemu-img needs; start one with --nbd, or use --format raw");
}

bool is_raw(const std::string& format) { return format == "raw"; }

void export_image(const Options& options, Client& client, const DataArguments& arguments) {
  const auto vdi = find_vdi(client, arguments.name);
  const bool to_stdout = arguments.file == "-";
  const std::string format = !arguments.format.empty()            ? arguments.format
                             : arguments.file.ends_with(".qcow2") ? "qcow2"
                                                                  : "raw";
  if (to_stdout && !is_raw(format))
    throw CommandError(exit_code::usage, "only a raw image can go to standard output: qcow2 needs a file");
  if (to_stdout) return read(options, client, arguments);
  const int flags = O_WRONLY | O_CREAT | O_CLOEXEC | (arguments.force ? O_TRUNC : O_EXCL);
  const FileDescriptor file(::open(arguments.file.c_str(), flags, 0600));
  if (file.fd < 0)
    throw CommandError(errno == EEXIST ? exit_code::exists : exit_code::system,
                       fmt::format("cannot make {}: {}{}", arguments.file, std::strerror(errno),
                                   errno == EEXIST ? "; --force replaces it" : ""));
  const Interruptible interruptible;
  try {
    if (is_raw(format))
      copy_out(options, arguments.name, {0, vdi.size}, file.fd, arguments.skip_lost);
    else
      run({"qemu-img", "convert", "--image-opts", "-O", format, nbd_options(options, client, arguments.name),
           arguments.file});
  } catch (const CommandError&) {
    ::unlink(arguments.file.c_str());
    throw;
  }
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
    fmt::print("Exported VDI '{}' ({}) to {}, which takes {}.\n", client::printable(arguments.name),
               client::format_size(vdi.size), arguments.file, client::format_size(taken));
}

void import_image(const Options& options, Client& client, const DataArguments& arguments) {
  expect_name(arguments.name);
  const bool from_stdin = arguments.file == "-";
  const FileDescriptor file(from_stdin ? ::dup(STDIN_FILENO) : ::open(arguments.file.c_str(), O_RDONLY | O_CLOEXEC));
  struct stat about{};
  if (file.fd < 0 || ::fstat(file.fd, &about) != 0)
    throw CommandError(exit_code::system, fmt::format("cannot read {}: {}", arguments.file, std::strerror(errno)));
  std::string format = arguments.format;
  std::uint64_t size = static_cast<std::uint64_t>(about.st_size);
  if (S_ISBLK(about.st_mode)) size = static_cast<std::uint64_t>(::lseek(file.fd, 0, SEEK_END));
  if (S_ISBLK(about.st_mode)) ::lseek(file.fd, 0, SEEK_SET);
  if (from_stdin && !S_ISREG(about.st_mode)) {
    if (arguments.length.empty())
      throw CommandError(exit_code::usage,
                         "say how large the VDI is to be, since standard input does not tell: --size");
    size = size_argument(arguments.length, "size");
  }
  if (format.empty() && !from_stdin) {
    char magic[4] = {};
    const bool qcow = ::pread(file.fd, magic, 4, 0) == 4 && std::memcmp(magic, "QFI\xfb", 4) == 0;
    format = qcow ? "qcow2" : "raw";
  }
  if (format.empty()) format = "raw";
  if (from_stdin && !is_raw(format))
    throw CommandError(exit_code::usage, "only a raw image can come from standard input: qcow2 needs a file");
  if (!is_raw(format)) {
    const auto image =
        json::parse(run({"qemu-img", "info", "--output=json", "-f", format, arguments.file}, true), nullptr, false);
    if (!image.is_object() || !image.contains("virtual-size"))
      throw CommandError(exit_code::system, "qemu-img does not say how large the image is");
    size = image["virtual-size"].get<std::uint64_t>();
  }
  if (!arguments.length.empty()) size = std::max(size, size_argument(arguments.length, "size"));
  if (size == 0) throw CommandError(exit_code::usage, fmt::format("{} is empty", arguments.file));
  size = (size + limits::sector_size - 1) / limits::sector_size * limits::sector_size;

  const RedundancyWish wish = redundancy_wish(arguments.copies, arguments.policy);
  const Interruptible interruptible;
  client.call(client::VdiCreate{arguments.name, size, wish.copies, wish.policy});
  try {
    if (is_raw(format))
      copy_in(options, arguments.name, {0, size}, file.fd, size);
    else
      run({"qemu-img", "convert", "-n", "--target-image-opts", "-f", format, arguments.file,
           nbd_options(options, client, arguments.name)});
  } catch (const CommandError&) {
    client.call(client::VdiDelete{arguments.name, true});  // half of an image is worth nothing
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
    sub->add_option("offset", arguments->offset, "Where to begin; default 0. Takes the suffixes of a size")
        ->type_name("OFFSET");
    sub->add_option("length", arguments->length, "How many bytes; default: to the end")->type_name("LENGTH");
  };
  const auto format = [&](CLI::App* sub) {
    sub->add_option("--format", arguments->format,
                    "raw, or one that qemu-img knows, such as qcow2; default: as the file")
        ->type_name("FORMAT");
  };

  const auto skip_lost = [arguments](CLI::App* sub) {
    sub->add_flag("--skip-lost", arguments->skip_lost,
                  "Go on where nobody has good data any more, with zeros; says how much that was");
  };
  auto* sub = command("read", "Copy bytes of a VDI to standard output");
  sub->footer(examples({{"dog vdi read disk > disk.raw", "all of it; holes stay holes"},
                        {"dog vdi read disk 1G 64M > part.raw", "64 MB, from 1 GB on"}}));
  range(sub);
  skip_lost(sub);
  sub->callback([&options, &client, arguments] { read(options, client, *arguments); });

  sub = command("write", "Copy standard input into a VDI; returns when the bytes are safe on disk");
  sub->footer(examples({{"dog vdi write disk < disk.raw", "from the beginning; zeros take no space"},
                        {"dog vdi write disk 1G < part.raw", "from 1 GB on"}}));
  range(sub);
  sub->callback([&options, &client, arguments] { write(options, client, *arguments); });

  sub = command("export", "Copy a VDI to an image file");
  sub->footer(examples({{"dog vdi export disk disk.raw", "what was never written takes no space in the file either"},
                        {"dog vdi export disk disk.qcow2", "by qemu-img, from a node that serves NBD"}}));
  sub->add_option("file", arguments->file, "The file to make; - is standard output")->required()->type_name("FILE");
  format(sub);
  sub->add_flag("--force", arguments->force, "Replace the file if it exists");
  skip_lost(sub);
  sub->callback([&options, &client, arguments] { export_image(options, client, *arguments); });

  sub = vdi->add_subcommand("import", "Make a VDI of an image file or a block device");
  sub->footer(examples({{"dog vdi import debian.qcow2 debian", "by qemu-img, to a node that serves NBD"},
                        {"dog vdi import /dev/sdb old --copies 2", "a whole disk; its zeros take no space"},
                        {"zcat disk.gz | dog vdi import - disk --size 20G", "from a program"}}));
  sub->add_option("file", arguments->file, "The image; - is standard input")->required()->type_name("FILE");
  sub->add_option("name", arguments->name, "Name of the VDI to make")->required()->type_name("NAME");
  sub->add_option("--size", arguments->length, "Larger than the image")->type_name("SIZE");
  format(sub);
  add_redundancy_options(sub, arguments->copies, arguments->policy, "; default: the cluster's");
  sub->callback([&options, &client, arguments] { import_image(options, client, *arguments); });
}

}  // namespace sd::dog

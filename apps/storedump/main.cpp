// storedump: says what the object store in a data directory holds, so that the copies of several nodes can be compared
// at rest. Opens the store as the node itself would at its start (the journal is replayed), so the node must not run.
//
// One line an object or strip, in ascending order: its name, its version (log index, round, sequence), `whole` or
// `incomplete`, and a checksum of its contents and of which blocks are allocated; or `damaged` instead of that.
#include <fmt/format.h>

#include "apps/options/command_line.hpp"
#include "core/base/crc32c.hpp"
#include "core/base/program_version.hpp"
#include "runtime/node/store_reader.hpp"

namespace {

using namespace sd;

std::string contents(runtime::StoreReader& reader, ObjectKey oid) {
  std::uint32_t sum = 0;
  for (std::uint32_t chunk = 0; chunk < limits::chunks_per_object; ++chunk) {
    const StoreDone read = reader.read_chunk(oid, chunk);
    if (read.status != Status::ok) return fmt::format("damaged: chunk {}, {}", chunk, to_string(read.status));
    std::string bytes(reinterpret_cast<const char*>(&sum), sizeof sum);
    bytes.append(reinterpret_cast<const char*>(&read.chunks), sizeof read.chunks);
    for (const Slice& slice : read.data) bytes.append(reinterpret_cast<const char*>(slice.data()), slice.size());
    sum = crc32c({reinterpret_cast<const std::byte*>(bytes.data()), bytes.size()});
  }
  return fmt::format("{:08x}", sum);
}

int fail(const std::string& why) {
  fmt::print(stderr, "storedump: {}\n", why);
  return 2;
}

}  // namespace

int main(int argc, char** argv) {
  sd::options::CommandLine app(
      "storedump: lists the objects of a stopped node with their versions and checksums, for comparing copies",
      "storedump");
  app.version(version_line("storedump"));
  std::string path, journal, disk_key;
  app.option("DIR", path, "Data directory, data drive or device of a stopped node").required();
  app.option("-j,--journal", journal, "Journal directory, if it is not in the data directory");
  app.option("--disk-key", disk_key, "Drive key file, if the drive is encrypted");
  if (const auto code = app.parse(argc, argv)) return *code;
  const auto opened = runtime::StoreReader::open(path, journal, disk_key);
  if (!opened) return fail(opened.error());
  runtime::StoreReader& reader = **opened;
  for (const ObjectKey oid : reader.objects()) {
    const ObjectInfo info = reader.query(oid).info;
    fmt::print("{} {}.{}.{} {} {}\n", to_string(oid), info.version.log_index(), info.version.round(),
               info.version.sequence, info.incomplete ? "incomplete" : "whole", contents(reader, oid));
  }
  return 0;
}

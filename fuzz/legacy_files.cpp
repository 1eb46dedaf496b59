// The files of release 1739b1e that `dog upgrade migrate` reads. Each is accepted or rejected, in bounded memory.
//
// Input: a byte that chooses the parser, then its bytes. Checksums are filled in, so that the parsers behind them are
// reached.
#include <sys/mman.h>
#include <unistd.h>

#include <cstdlib>
#include <string>

#include "apps/legacy/checksum.hpp"
#include "apps/legacy/identity.hpp"
#include "apps/legacy/journal.hpp"
#include "apps/legacy/metadata.hpp"
#include "apps/legacy/raft_log.hpp"
#include "apps/legacy/state.hpp"

namespace legacy_files {

using namespace sd;
using namespace sd::legacy;

void require(bool condition) {
  if (!condition) std::abort();
}

// A magic number, a checksum, and `body` padded to `size` bytes in all.
std::string sealed(std::uint64_t magic, std::string body, std::size_t size) {
  body.resize(size - 12);
  std::string bytes;
  Writer out(bytes);
  out.u64(magic);
  out.u32(checksum(body));
  return bytes + body;
}

void check_state(const State& state) {
  for (const auto& [vid, vdi] : state.vdis) require(is_valid(vdi) && (vdi.deleted || state.names.contains(vdi.name)));
}

// Commands, each preceded by a byte with its length.
void fuzz_commands(std::string_view bytes) {
  State state;
  for (std::uint64_t index = 1; !bytes.empty(); ++index) {
    const std::string_view command = bytes.substr(1, static_cast<unsigned char>(bytes.front()));
    bytes.remove_prefix(1 + command.size());
    if (!apply_command(state, index, command)) return;
    check_state(state);
  }
}

void fuzz_raft_frame(std::string_view body) {
  std::string file;
  Writer out(file);
  out.u64(0x3130474f4c444853);
  out.u64(1);
  out.u64(0);
  out.u32(static_cast<std::uint32_t>(body.size()));
  out.u32(checksum(body));
  out.u32(checksum(file));
  out.raw(body);
  const auto log = parse_raft_log({file, body});
  if (log) require(log->holds(log->last_index(), log->position().first));
}

// The fields of a superblock, then those of a batch header of one block.
void fuzz_journal(std::string_view bytes) {
  const std::string_view super = bytes.substr(0, 52);
  std::string image = sealed(0x3152505553534453, std::string(super), 64);
  image.resize(std::size_t{2} * block_bytes);
  image += sealed(0x3148435441425344, std::string(bytes.substr(super.size())), block_bytes);
  const int fd = ::memfd_create("journal", 0);
  require(::write(fd, image.data(), image.size()) == static_cast<ssize_t>(image.size()));
  if (const auto journal = scan_journal(File("/proc/self/fd/" + std::to_string(fd))))
    for (const auto& [object, records] : journal->records)
      for (const Record& record : records) require(std::uint32_t{record.first} + record.count <= object_blocks);
  ::close(fd);
}

void fuzz_metadata(std::string_view bytes) {
  const std::string slot = sealed(0x31544f4c534d4453, std::string(bytes), slot_bytes);
  parse_metadata_file(slot + slot, 0);
  parse_metadata_file(bytes, 0);
}

}  // namespace legacy_files

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace legacy_files;
  if (size == 0) return 0;
  const std::string_view bytes(reinterpret_cast<const char*>(data) + 1, size - 1);
  switch (data[0] % 6) {
    case 0:
      if (const auto identity = parse_identity(bytes)) require(identity->includes(identity->incarnations.front()));
      is_newer_identity(bytes);
      break;
    case 1:
      if (const auto state = parse_snapshot(bytes)) check_state(*state);
      break;
    case 2: fuzz_commands(bytes); break;
    case 3: fuzz_raft_frame(bytes); break;
    case 4: fuzz_journal(bytes); break;
    default: fuzz_metadata(bytes); break;
  }
  return 0;
}

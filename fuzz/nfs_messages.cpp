// Whatever a client of NFS sends: a stream of records, calls of both programs, procedures on a small file system.
#include <algorithm>
#include <cstdint>
#include <cstring>
#include <string>
#include <vector>

#include "core/base/assert.hpp"
#include "core/services/nfs/mount.hpp"
#include "core/services/nfs/portmap.hpp"
#include "core/services/nfs/record.hpp"
#include "core/services/nfs/root.hpp"
#include "core/services/nfs/test_support.hpp"

using namespace sd;
using namespace sd::nfs;

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  test::MemoryStore store;
  Exports exports;  // with a key of zeros, which the corpus's handles were made with
  exports.all.push_back({.filesystem = 1, .name = "home", .root = store.make_root(1), .squash_root = false});
  Mounts mounts;
  const Endpoint client = Endpoint::v4(10, 0, 0, 1, 900);
  BufferPool pool;
  RecordReader reader(pool, max_record);
  std::vector<Slice> records;
  for (std::size_t at = 0; at < size;) {
    const auto buffer = reader.receive_buffer();
    if (buffer.empty()) break;
    const std::size_t n = std::min(buffer.size(), size - at);
    std::memcpy(buffer.data(), data + at, n);
    at += n;
    if (!reader.on_received(n, records)) break;
  }
  for (const Slice& record : records) {
    const ParsedCall parsed = parse_call(record.bytes());
    if (!parsed.call) continue;
    const std::string reply = parsed.call->program == mount_program
                                  ? mounts.answer(*parsed.call, record.bytes(), store, exports, client)
                                  : Procedures(store, exports, client, {1, 0}).answer(*parsed.call, record.bytes());
    SD_ASSERT(reply.size() >= 24 && reply.size() % 4 == 0 && reply.size() <= max_record, "every call has a reply");

    const Message message{*parsed.call, record};
    decode_relay_record(message);
    SD_ASSERT(answer_portmap(message.call, record.bytes(), client).size() % 4 == 0, "a reply has whole words");
    if (!triage(message).reply.empty() || message.call.program != nfs_program) continue;
    // The same call, about `/`.
    XdrReader in = message.arguments();
    std::string arguments;
    XdrWriter(arguments).opaque(root_handle(in.text(max_handle)));
    arguments += record.text().substr(message.call.arguments_at + in.position());
    const Message marked = message.with(pool, static_cast<Procedure>(message.call.procedure), arguments);
    if (!triage(marked).reply.empty()) continue;
    const RootCall root(marked, {"a", "a@b", "home"});
    RootCall::Step step = root.begin(pool);
    if (step.backing)
      step.reply = root.finish(
          Procedures(store, exports, client, {1, 0}).answer(step.backing->call, step.backing->record.bytes()));
    SD_ASSERT(step.reply.empty() != step.filesystem.empty() && step.reply.size() % 4 == 0,
              "a call about / has one outcome");
  }
  for (const auto& [place, entry] : store.names)
    SD_ASSERT(store.inodes.contains(place.first) && store.inodes.contains(entry.inode), "every name names a file");
  return 0;
}

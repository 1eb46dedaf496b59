// The files that dog reads: backups, the descriptions, pages and patches of `dog cluster snapshot`, and image headers.
// Each is accepted or refused with a CommandError, on a stack as small as a fiber's.
//
// Input: a byte that chooses the parser, then its text. With the high bit of that byte set, the first byte of the text
// is repeated 30,000 times, which reaches deep nesting from a short input.
#include <pthread.h>
#include <sys/mman.h>
#include <unistd.h>
#include <zstd.h>

#include <cstdlib>
#include <string>

#include "apps/dog/images/image_format.hpp"
#include "runtime/backup/backup_header.hpp"
#include "runtime/backup/backup_stream.hpp"
#include "runtime/backup/error.hpp"
#include "runtime/backup/saved_disks.hpp"

namespace backup_files {

using namespace sd;
using namespace sd::backup;
using namespace sd::dog;

void require(bool condition) {
  if (!condition) std::abort();
}

void read_backup(std::string_view bytes) {
  const FileDescriptor file(::memfd_create("backup", 0));
  write_fully(file.fd, bytes);
  ::lseek(file.fd, 0, SEEK_SET);
  BackupReader reader(file.fd);
  parse_backup_header(reader.about());
  for (std::uint64_t end = 0; const auto record = reader.next(); end = record->offset + record->length) {
    require(record->offset >= end && step(record->offset, UINT64_MAX) >= record->length);
    require(record->data.empty() || record->data.size() == record->length);
    require(reader.verified().bytes <= bytes.size());
  }
  reader.expect_end();
}

std::string packed(std::string_view text) {
  std::string frame(ZSTD_compressBound(text.size()), '\0');
  frame.resize(ZSTD_compress(frame.data(), frame.size(), text.data(), text.size(), 1));
  return frame;
}

void parse(unsigned parser, const std::string& text) {
  const std::string header = "{\"name\":\"a\",\"size\":8388608,\"copies\":1,\"policy\":0}\n";
  switch (parser) {
    case 0: read_backup(text); break;
    case 1: read_backup(packed("sheepdog backup 1\n" + header) + packed(text)); break;
    case 2: read_backup(packed("sheepdog backup 2\n" + header) + packed(text)); break;
    case 3: require(parse_backup_header(text).size <= limits::max_vdi_size); break;
    case 4:
      for (const SavedDisk& disk : parse_save(text, "save").disks)
        require(disk.size <= limits::max_vdi_size &&
                (disk.pages.empty() || disk.pages.rbegin()->first < disk.page_count()));
      break;
    case 5: {
      SavedDisk disk;
      disk.size = 100 * object_size;
      for (const SavedObject& each : parse_page(text, disk, 0)) require(each.index < 100);
      break;
    }
    case 7: {
      const ContentHash name = patch_name({}, {});
      const std::string file = patch_file(name, {.frame = packed(text)});
      std::string object;
      require(parse_content_file(text).frame.size() <= text.size());
      apply_patch(read_patch(name, parse_content_file(file)), object);
      require(object.size() <= object_size);
      break;
    }
    default: require(!detect_format(text, text).name.empty()); require(size_by_layout(text) <= limits::max_vdi_size);
  }
}

void* run(void* input) {
  const auto& bytes = *static_cast<const std::string_view*>(input);
  const auto choice = static_cast<unsigned char>(bytes[0]);
  std::string text(bytes.substr(1));
  if ((choice & 0x80) != 0) text.insert(0, 30'000, text[0]);
  try {
    parse(choice & 7, text);
  } catch (const CommandError&) {
  }
  return nullptr;
}

}  // namespace backup_files

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  if (size < 2) return 0;
  std::string_view input(reinterpret_cast<const char*>(data), size);
  pthread_attr_t attributes;
  pthread_attr_init(&attributes);
  pthread_attr_setstacksize(&attributes, 256u << 10);
  pthread_t thread;
  backup_files::require(pthread_create(&thread, &attributes, backup_files::run, &input) == 0);
  pthread_join(thread, nullptr);
  pthread_attr_destroy(&attributes);
  return 0;
}

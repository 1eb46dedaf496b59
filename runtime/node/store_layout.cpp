#include "runtime/node/store_layout.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <charconv>
#include <cstdio>
#include <filesystem>
#include <vector>

namespace sd::runtime {

namespace fs = std::filesystem;

namespace {

bool parse_hex(std::string_view text, std::uint64_t& value) {
  return text.find_first_not_of("0123456789abcdef") == text.npos &&
         std::from_chars(text.data(), text.data() + text.size(), value, 16).ec == std::errc();
}

void demand(bool done, const fs::path& path) {
  if (!done) throw fs::filesystem_error("", path, std::error_code(errno, std::generic_category()));
}

void sync_file_system(const fs::path& directory) {
  const int fd = ::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  demand(fd >= 0, directory);
  const int result = ::syncfs(fd);
  ::close(fd);
  demand(result == 0, directory);
}

// Moves the objects in `from` to their places below `top`.
void move_objects(const fs::path& from, const fs::path& top, StoreLayout layout) {
  for (const fs::directory_entry& entry : fs::directory_iterator(from)) {
    const auto file = parse_object_name(FileKind::object, entry.path().filename().native());
    if (!file) continue;
    const fs::path to = top / object_path(layout, *file);
    demand(::mkdir(to.parent_path().c_str(), 0700) == 0 || errno == EEXIST, to.parent_path());
    // Not every file system has RENAME_NOREPLACE, and the lock keeps other nodes out.
    if (fs::exists(fs::symlink_status(to)))
      throw fs::filesystem_error("", to, std::make_error_code(std::errc::file_exists));
    demand(::rename(entry.path().c_str(), to.c_str()) == 0, to);
  }
}

void arrange_objects(const fs::path& top, StoreLayout layout) {
  if (layout == StoreLayout::tree) move_objects(top, top, layout);
  std::vector<fs::path> branches;
  for (const fs::directory_entry& entry : fs::directory_iterator(top))
    if (is_branch_name(entry.path().filename().native()) && !entry.is_symlink() && entry.is_directory())
      branches.push_back(entry.path());
  for (const fs::path& branch : branches) {
    if (layout == StoreLayout::plain) move_objects(branch, top, layout);
    ::rmdir(branch.c_str());  // if it is empty
  }
  // Also if nothing has moved: nobody knows which of them the process before has changed and not synced.
  if (!branches.empty()) sync_file_system(top);
}

}  // namespace

std::string_view layout_name(StoreLayout layout) {
  return layout == StoreLayout::plain ? "plain" : layout == StoreLayout::tree ? "tree" : "extent";
}

std::optional<StoreLayout> parse_layout(std::string_view name) {
  for (const StoreLayout layout : {StoreLayout::plain, StoreLayout::tree, StoreLayout::extent})
    if (name == layout_name(layout)) return layout;
  return std::nullopt;
}

bool has_extent_mark(const std::string& directory) {
  std::error_code error;
  return fs::is_regular_file(directory + "/meta", error);
}

std::string branch_name(Vid vid) { return fmt::format("{:06x}", vid); }

bool is_branch_name(std::string_view name) {
  std::uint64_t vid = 0;
  return name.size() == 6 && parse_hex(name, vid);
}

std::string object_path(StoreLayout layout, const FileId& file) {
  const std::string branch = layout == StoreLayout::tree ? branch_name(Oid{file.id}.vid()) + "/" : "";
  return file.strip == 0 ? fmt::format("{}{:016x}", branch, file.id)
                         : fmt::format("{}{:016x}_{:02x}", branch, file.id, file.strip);
}

std::optional<FileId> parse_object_name(FileKind kind, std::string_view name) {
  FileId file{kind, 0, 0};
  std::uint64_t strip = 0;
  if (name.size() != 16 && name.size() != 19) return std::nullopt;
  if (!parse_hex(name.substr(0, 16), file.id)) return std::nullopt;
  if (name.size() == 19 && (name[16] != '_' || !parse_hex(name.substr(17), strip) || strip == 0)) return std::nullopt;
  file.strip = static_cast<std::uint8_t>(strip);
  return file;
}

// The mark is not synced: without it the next start moves the objects, and the disk is plain.
bool begin_tree(const std::string& directory) {
  std::error_code error;
  return fs::is_empty(directory + "/obj", error) && fs::is_empty(directory + "/meta", error) &&
         ::mknod((directory + "/tree").c_str(), S_IFREG | 0600, 0) == 0;
}

StoreLayout layout_of(const std::string& directory) {
  if (has_extent_mark(directory) || ::access(image_path(directory).c_str(), F_OK) == 0) return StoreLayout::extent;
  return ::access((directory + "/tree").c_str(), F_OK) == 0 ? StoreLayout::tree : StoreLayout::plain;
}

std::expected<void, std::string> arrange(const std::string& directory, std::optional<StoreLayout> wanted) try {
  const fs::path top = directory, mark = top / "tree";
  const StoreLayout before = layout_of(directory);
  const StoreLayout layout = wanted.value_or(before);
  if (layout != before)
    demand((layout == StoreLayout::tree ? ::mknod(mark.c_str(), S_IFREG | 0600, 0) : ::unlink(mark.c_str())) == 0,
           mark);
  for (const char* name : {"obj", "meta"}) arrange_objects(top / name, layout);
  return {};
} catch (const fs::filesystem_error& error) {
  return std::unexpected(fmt::format("cannot convert the store layout of {}: {}: {}; fix that and start again",
                                     directory, error.path1().native(), error.code().message()));
}

}  // namespace sd::runtime

// Where the files of objects lie on one disk, below `obj/` and `meta/` alike:
//
//   plain   OID            16 hexadecimal digits; a strip has _NN behind
//   tree    VID/OID        a directory for each virtual disk, 6 digits
//
// A disk is a tree if it has a file `tree` beside `obj/`. That file is changed first, and each start moves what is not
// where it says. So a conversion that is cut off needs no state of its own.
#pragma once
#include <cstdint>
#include <expected>
#include <optional>
#include <string>
#include <string_view>

#include "core/file_io/disk.hpp"

namespace sd::runtime {

enum class StoreLayout : std::uint8_t { plain, tree, extent };  // extent: see extent_directory.hpp

std::string_view layout_name(StoreLayout layout);
std::optional<StoreLayout> parse_layout(std::string_view name);

inline std::string image_path(const std::string& directory) { return directory + "/extents"; }
bool has_extent_mark(const std::string& directory);

// Below `obj/` or `meta/`.
std::string object_path(StoreLayout layout, const FileId& file);
std::string branch_name(Vid vid);
bool is_branch_name(std::string_view name);
// Of the last part of such a path; nothing if it is no object's.
std::optional<FileId> parse_object_name(FileKind kind, std::string_view name);

// Makes a tree of a disk that holds no object. False if it holds one, or cannot be written.
bool begin_tree(const std::string& directory);
StoreLayout layout_of(const std::string& directory);
// Gives the file store at `directory` that layout, or keeps its own. Then every object is in its place, and
// the directories of a tree are durable. Only for who holds the lock. The error is a sentence for the user.
std::expected<void, std::string> arrange(const std::string& directory, std::optional<StoreLayout> wanted);

}  // namespace sd::runtime

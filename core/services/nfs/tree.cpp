#include "core/services/nfs/tree.hpp"

#include <algorithm>

namespace sd::nfs {

namespace {

constexpr std::uint32_t set_uid = 04000, set_gid = 02000, sticky = 01000;

bool is_directory(const Inode& inode) { return inode.type == Type::directory; }

}  // namespace

bool allowed(const Inode& inode, const Caller& caller, std::uint32_t permissions) {
  if (caller.uid == 0) return !(permissions & may_execute) || is_directory(inode) || (inode.mode & 0111);
  const std::uint32_t mode = caller.uid == inode.uid   ? inode.mode >> 6
                             : caller.is_in(inode.gid) ? inode.mode >> 3
                                                       : inode.mode;
  return (mode & permissions) == permissions;
}

std::uint32_t without_powers(const Inode& file) {
  if (is_directory(file)) return file.mode;
  return file.mode & ~(set_uid | (file.mode & 010 ? set_gid : 0));
}

Error Tree::check_name(std::string_view name) {
  if (name.size() > max_name) return Error::nametoolong;
  if (name.empty()) return Error::acces;
  return name.find('/') != name.npos || name.find('\0') != name.npos ? Error::inval : Error::ok;
}

// Whether names may be made in, or taken out of, this directory.
Error Tree::may_change(const Inode& directory, std::string_view name) const {
  if (!is_directory(directory)) return Error::notdir;
  if (const Error error = check_name(name); error != Error::ok) return error;
  if (!allowed(directory, caller_, may_write | may_execute)) return Error::acces;
  return directory.links == 0 ? Error::stale : Error::ok;
}

// In a sticky directory everybody removes only what is theirs.
bool Tree::may_take_away(const Inode& directory, const Inode& file) const {
  return !(directory.mode & sticky) || caller_.uid == 0 || caller_.uid == directory.uid || caller_.uid == file.uid;
}

void Tree::save(Inode& inode) {
  inode.changed = now_;
  store_.save(inode);
  std::erase_if(changed_, [&](const Inode& other) { return other.id == inode.id; });
  changed_.push_back(inode);
}

void Tree::touch(Inode& directory) {
  directory.modified = now_;
  save(directory);
}

// A name of it is gone. A directory has one name, and its own "." beside.
void Tree::drop_link(Inode file) {
  file.links = is_directory(file) ? 0 : file.links - 1;
  save(file);
  if (file.links == 0) store_.erase(file);
}

Tree::Made Tree::lookup(const Inode& directory, std::string_view name) {
  if (!is_directory(directory)) return std::unexpected(Error::notdir);
  if (!allowed(directory, caller_, may_execute)) return std::unexpected(Error::acces);
  if (name.size() > max_name) return std::unexpected(Error::nametoolong);
  if (name == ".") return directory;
  const auto found = name == ".." ? directory.parent : store_.find(directory.id, name);
  const auto inode = found ? store_.load(*found) : std::nullopt;
  if (!inode) return std::unexpected(Error::noent);
  return *inode;
}

Tree::Made Tree::create(Inode directory, std::string_view name, const Inode& like, const Wanted& wanted) {
  if (name == "." || name == "..") return std::unexpected(Error::exist);
  if (const Error error = may_change(directory, name); error != Error::ok) return std::unexpected(error);
  if (store_.find(directory.id, name)) return std::unexpected(Error::exist);
  if (is_directory(like) && directory.links >= max_links) return std::unexpected(Error::mlink);
  if (const Error full = store_.usage(directory.filesystem).full; full != Error::ok) return std::unexpected(full);
  const std::uint64_t size = like.type == Type::regular ? wanted.size.value_or(0) : 0;
  if (size > max_file_size) return std::unexpected(Error::fbig);
  Inode made = like;
  made.filesystem = directory.filesystem;
  made.mode = wanted.mode.value_or(is_directory(like) ? 0755 : 0644);
  made.uid = caller_.uid;
  made.gid = directory.mode & set_gid ? directory.gid : caller_.gid;
  if (wanted.uid && (caller_.uid == 0 || *wanted.uid == caller_.uid)) made.uid = *wanted.uid;
  if (wanted.gid && (caller_.uid == 0 || caller_.is_in(*wanted.gid))) made.gid = *wanted.gid;
  if (is_directory(like) && (directory.mode & set_gid)) made.mode |= set_gid;
  if (!is_directory(like) && (made.mode & set_gid) && caller_.uid != 0 && !caller_.is_in(made.gid))
    made.mode &= ~set_gid;
  made.links = is_directory(like) ? 2 : 1;
  made.accessed = made.modified = made.changed = now_;
  if (wanted.accessed == Wanted::Time::given) made.accessed = wanted.accessed_to;
  if (wanted.modified == Wanted::Time::given) made.modified = wanted.modified_to;
  made.parent = is_directory(like) ? directory.id : 0;
  if (made.type == Type::link) made.size = made.target.size();
  made.id = store_.add(made);
  if (size > 0) store_.resize(made, size);
  if (size > 0) made.size = size;
  changed_.push_back(made);
  store_.enter(directory.id, name, made.id);
  if (is_directory(like)) ++directory.links;
  touch(directory);
  return made;
}

Error Tree::remove(Inode directory, std::string_view name, bool directories) {
  if (name == ".") return Error::inval;
  if (name == "..") return directories ? Error::notempty : Error::inval;
  if (const Error error = may_change(directory, name); error != Error::ok) return error;
  const auto found = store_.find(directory.id, name);
  const auto file = found ? store_.load(*found) : std::nullopt;
  if (!file) return Error::noent;
  if (!may_take_away(directory, *file)) return Error::perm;
  if (directories != is_directory(*file)) return directories ? Error::notdir : Error::isdir;
  if (directories && !store_.list(file->id, 0, 1).empty()) return Error::notempty;
  store_.leave(directory.id, name);
  drop_link(*file);
  if (directories) --directory.links;
  touch(directory);
  return Error::ok;
}

bool Tree::lies_below(const Inode& directory, std::uint64_t ancestor) {
  for (std::optional<Inode> at = directory; at; at = store_.load(at->parent)) {
    if (at->id == ancestor) return true;
    if (at->parent == at->id || at->parent == 0) break;
  }
  return false;
}

Error Tree::rename(Inode from, std::string_view name, Inode to, std::string_view new_name) {
  const auto dots = [](std::string_view text) { return text == "." || text == ".."; };
  if (dots(name) || dots(new_name)) return Error::inval;
  if (const Error error = may_change(from, name); error != Error::ok) return error;
  if (const Error error = may_change(to, new_name); error != Error::ok) return error;
  if (from.filesystem != to.filesystem) return Error::xdev;
  const auto found = store_.find(from.id, name);
  auto file = found ? store_.load(*found) : std::nullopt;
  if (!file) return Error::noent;
  if (!may_take_away(from, *file)) return Error::perm;
  const bool moves = from.id != to.id;
  if (is_directory(*file)) {
    if (lies_below(to, file->id)) return Error::inval;
    if (moves && !allowed(*file, caller_, may_write)) return Error::acces;  // its ".." changes
    if (moves && to.links >= max_links) return Error::mlink;
  }
  if (const auto other = store_.find(to.id, new_name)) {
    const auto replaced = store_.load(*other);
    if (!replaced) return Error::serverfault;
    if (replaced->id == file->id) return Error::ok;  // two names of one file: nothing happens
    if (!may_take_away(to, *replaced)) return Error::perm;
    if (is_directory(*replaced) != is_directory(*file)) return is_directory(*file) ? Error::notdir : Error::isdir;
    if (is_directory(*replaced) && !store_.list(replaced->id, 0, 1).empty()) return Error::notempty;
    drop_link(*replaced);
    if (is_directory(*replaced)) --to.links;
    if (!moves) from.links = to.links;
  }
  store_.leave(from.id, name);
  store_.enter(to.id, new_name, file->id);
  if (is_directory(*file) && moves) {
    file->parent = to.id;
    --from.links;
    ++to.links;
  }
  save(*file);
  touch(from);
  if (moves) touch(to);
  return Error::ok;
}

Error Tree::link(Inode file, Inode directory, std::string_view name) {
  if (is_directory(file)) return Error::perm;
  if (name == "." || name == "..") return Error::exist;
  if (const Error error = may_change(directory, name); error != Error::ok) return error;
  if (file.filesystem != directory.filesystem) return Error::xdev;
  if (store_.find(directory.id, name)) return Error::exist;
  if (file.links == 0) return Error::stale;
  if (file.links >= max_links) return Error::mlink;
  store_.enter(directory.id, name, file.id);
  ++file.links;
  save(file);
  touch(directory);
  return Error::ok;
}

Error Tree::set(Inode file, const Wanted& wanted, std::optional<FileTime> guard) {
  const bool root = caller_.uid == 0, owner = root || caller_.uid == file.uid;
  if (guard && *guard != file.changed) return Error::not_sync;
  const bool gives_away = wanted.uid && *wanted.uid != file.uid;
  const bool changes_group = wanted.gid && *wanted.gid != file.gid;
  if (gives_away && !root) return Error::perm;
  if (wanted.gid && !root && (!owner || (changes_group && !caller_.is_in(*wanted.gid)))) return Error::perm;
  if (wanted.uid && !owner) return Error::perm;
  if (wanted.mode && !owner) return Error::perm;
  const auto sets = [&](Wanted::Time time) { return time != Wanted::Time::keep; };
  const bool given = wanted.accessed == Wanted::Time::given || wanted.modified == Wanted::Time::given;
  if (given && !owner) return Error::perm;
  if ((sets(wanted.accessed) || sets(wanted.modified)) && !owner && !allowed(file, caller_, may_write))
    return Error::acces;
  if (wanted.size) {
    if (is_directory(file)) return Error::isdir;
    if (file.type != Type::regular) return Error::inval;
    if (!owner && !allowed(file, caller_, may_write)) return Error::acces;
    if (*wanted.size > max_file_size) return Error::fbig;
    if (!store_.may_resize(file, *wanted.size)) return Error::jukebox;
  }

  if (wanted.size) {
    store_.resize(file, *wanted.size);
    file.size = *wanted.size;
    file.used = store_.load(file.id).value_or(file).used;
    file.modified = now_;
  }
  if ((wanted.uid || wanted.gid || wanted.size) && !root) file.mode = without_powers(file);
  if (wanted.uid) file.uid = *wanted.uid;
  if (wanted.gid) file.gid = *wanted.gid;
  if (wanted.mode) {
    file.mode = *wanted.mode;
    if (!root && !is_directory(file) && !caller_.is_in(file.gid)) file.mode &= ~set_gid;
  }
  if (sets(wanted.accessed)) file.accessed = wanted.accessed == Wanted::Time::now ? now_ : wanted.accessed_to;
  if (sets(wanted.modified)) file.modified = wanted.modified == Wanted::Time::now ? now_ : wanted.modified_to;
  save(file);
  return Error::ok;
}

}  // namespace sd::nfs

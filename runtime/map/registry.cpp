#include "runtime/map/registry.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <nlohmann/json.hpp>
#include <stdexcept>

namespace sd::map {

NLOHMANN_DEFINE_TYPE_NON_INTRUSIVE_WITH_DEFAULT(Mapping, name, cluster, identity, holder, read_only, socket,
                                                cluster_key, certificates, lock, index, vdi, size, nodes, endpoint,
                                                connections, failed, problem, position)

namespace {

std::optional<Mapping> read_record(const std::filesystem::path& path) try {
  std::ifstream file(path);
  if (!file && errno == ENOENT) return std::nullopt;
  if (!file) throw_errno("cannot read " + path.string());
  return nlohmann::json::parse(file).get<Mapping>();
} catch (const nlohmann::json::exception&) {
  throw std::runtime_error(path.string() + " is not a valid record of a mapping; remove it");
}

// Each lock is one byte of a shared file, so there are no lock files to clean up.
struct flock lock_range(const Mapping& mapping, Registry::Role role) {
  struct flock range{};
  range.l_type = F_WRLCK;
  range.l_start =
      static_cast<off_t>((mapping.cluster + mapping.identity) % (1ull << 61) * 2 + std::to_underlying(role));
  range.l_len = 1;
  return range;
}

}  // namespace

std::string to_record(const Mapping& mapping) {
  return nlohmann::json(mapping).dump(2, ' ', false, nlohmann::json::error_handler_t::replace);
}

Mapping from_record(std::string_view record) { return nlohmann::json::parse(record).get<Mapping>(); }

std::filesystem::path Registry::path_of(const Mapping& mapping) const {
  return directory_ / fmt::format("{:016x}-{}.json", mapping.cluster, mapping.identity);
}

std::vector<Mapping> Registry::list() const {
  std::vector<Mapping> all;
  if (!std::filesystem::exists(directory_)) return all;
  for (const auto& entry : std::filesystem::directory_iterator(directory_))
    if (entry.path().extension() == ".json")
      if (auto mapping = read_record(entry.path())) all.push_back(std::move(*mapping));
  std::ranges::sort(all, {}, &Mapping::name);
  return all;
}

std::optional<Mapping> Registry::load(const Mapping& mapping) const { return read_record(path_of(mapping)); }

void Registry::store(const Mapping& mapping) const {
  const auto draft = path_of(mapping).replace_extension(".new");
  std::ofstream file(draft);
  file << to_record(mapping) << std::flush;
  if (!file) throw_errno("cannot write " + draft.string());
  std::filesystem::rename(draft, path_of(mapping));
}

void Registry::remove(const Mapping& mapping) const { std::filesystem::remove(path_of(mapping)); }

// Private to its owner, because any reader could take a lock that blocks the others.
int Registry::lock_file() {
  if (locks_) return locks_.get();
  ::mkdir(directory_.c_str(), 0755);
  const auto path = directory_ / "locks";
  locks_ = UniqueFd(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!locks_) throw_errno("cannot open " + path.string());
  return locks_.get();
}

bool Registry::try_lock(const Mapping& mapping, Role role) {
  auto range = lock_range(mapping, role);
  return ::fcntl(lock_file(), F_SETLK, &range) == 0;
}

std::optional<pid_t> Registry::supervisor_of(const Mapping& mapping) {
  auto range = lock_range(mapping, Role::supervisor);
  if (::fcntl(lock_file(), F_GETLK, &range) != 0 || range.l_type == F_UNLCK) return std::nullopt;
  return range.l_pid;
}

}  // namespace sd::map

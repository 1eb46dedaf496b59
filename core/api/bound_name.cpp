#include "core/api/bound_name.hpp"

namespace sd::client {

std::string bound_name(std::string_view name, std::uint64_t identity) {
  return std::string(name) + "?id=" + std::to_string(identity);
}

const cluster::Vdi* find_by_name(const cluster::State& state, std::string_view name) {
  const std::string_view plain = name.substr(0, name.find('?'));
  const cluster::Vdi* vdi = state.find(plain);
  return vdi && (plain == name || bound_name(plain, vdi->known_as) == name) ? vdi : nullptr;
}

}  // namespace sd::client

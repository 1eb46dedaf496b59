#include "apps/dog/commands_mirror.hpp"

namespace sd::dog {

void add_mirror_commands(CLI::App&, const Options&, Client&) {}

}  // namespace sd::dog

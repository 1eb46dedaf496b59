// dog vdi attach, detach and attachments: vhost-user-blk sockets (docs/vhost-user.md).
#pragma once
#include "apps/dog/commands.hpp"

namespace sd::dog {

// `options` must outlive `vdi`.
void add_attach_commands(CLI::App& vdi, const Options& options);

}  // namespace sd::dog

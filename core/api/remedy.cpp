#include "core/api/remedy.hpp"

#include <vector>

#include "core/base/ids.hpp"
#include "core/base/shell_command.hpp"

namespace sd::client {

bool Remedy::gives_up_data() const {
  return action == remedy::replace_log || action == remedy::declare_lost || action == remedy::accept_damage ||
         action == remedy::acknowledge_loss;
}

std::string Remedy::command() const {
  std::vector<std::string> operands;
  if (!subject.empty()) operands.push_back(subject);
  if (node != 0) operands.push_back(id_text(node));
  if (action == remedy::salvage_drive) return shell_command("dog node md salvage", operands);
  if (action == remedy::dismiss_drive) return shell_command("dog node md dismiss", operands);
  if (action == remedy::add_drive) return "dog drive add DEVICE";
  if (action == remedy::drain_node) return shell_command("dog node drain", operands);
  if (action == remedy::enable_recovery) return "dog cluster recover enable";
  if (action == remedy::list_loss) return shell_command("dog vdi loss", operands);
  if (action == remedy::replace_log) return "dog cluster recover force";
  if (action == remedy::declare_lost) return shell_command("dog cluster recover force", operands);
  if (action == remedy::accept_damage) return "dog cluster recover force --damaged";
  if (action != remedy::acknowledge_loss) return {};
  return subject.empty() ? "dog vdi loss --acknowledge --all" : shell_command("dog vdi loss --acknowledge", operands);
}

}  // namespace sd::client

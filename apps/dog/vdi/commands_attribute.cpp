// dog vdi setattr, getattr: notes about disks, which the cluster keeps and does not look at.
#include <fmt/format.h>

#include <algorithm>
#include <memory>
#include <nlohmann/json.hpp>

#include "apps/dog/commands.hpp"
#include "apps/dog/output/table.hpp"
#include "core/api/printable_text.hpp"
#include "core/base/limits.hpp"

namespace sd::dog {

namespace {

struct AttributeArguments {
  std::string name, key, value;
  bool remove = false, fresh = false;
};

void set(const Options& options, Client& client, const AttributeArguments& arguments) {
  if (arguments.remove && !arguments.value.empty()) throw CommandError(exit_code::usage, "--delete takes no value");
  if (arguments.key.size() > limits::max_attribute_key || arguments.value.size() > limits::max_attribute_value)
    throw CommandError(exit_code::failed,
                       fmt::format("the attribute is too long: a key has at most {} bytes, a value at most {}",
                                   limits::max_attribute_key, limits::max_attribute_value));
  client.call(
      client::VdiSetAttribute{arguments.name, arguments.key, arguments.value, arguments.remove, arguments.fresh});
  if (options.json)
    fmt::print("{}\n", nlohmann::ordered_json(
                           {{"name", arguments.name},
                            {"key", arguments.key},
                            {"value", arguments.remove ? nlohmann::json() : nlohmann::json(arguments.value)}})
                           .dump(2));
}

// The value alone, as it was given, so that programs can use it.
void get(const Options& options, Client& client, const AttributeArguments& arguments) {
  const auto attributes = attributes_of(client, arguments.name);
  const auto found = attributes.find(arguments.key);
  if (!arguments.key.empty() && found == attributes.end())
    throw CommandError(exit_code::missing,
                       fmt::format("VDI '{}' has no attribute '{}'", arguments.name, arguments.key));
  if (options.json) {
    fmt::print("{}\n", (arguments.key.empty() ? nlohmann::json(attributes) : nlohmann::json(found->second)).dump(2));
  } else if (!arguments.key.empty()) {
    fmt::print("{}\n", found->second);
  } else if (attributes.empty() && options.output.empty()) {
    fmt::print("VDI '{}' has no attributes.\n", client::printable(arguments.name));
  } else {
    Table table({{"KEY"}, {"VALUE"}});
    for (const auto& [key, value] : attributes) table.add({{key}, {value}});
    print(options, table);
  }
}

}  // namespace

void add_attribute_commands(CLI::App& app, const Options& options, Client& client) {
  auto* vdi = app.get_subcommand("vdi");
  auto arguments = std::make_shared<AttributeArguments>();
  auto* sub = add_vdi_command(*vdi, "setattr", "Set or delete a key-value attribute of a VDI", arguments->name);
  sub->footer(examples({{"dog vdi setattr vm1 owner ann", "kept until the VDI is deleted"},
                        {"dog vdi setattr vm1 owner -d", "delete the attribute"}}));
  sub->add_option("key", arguments->key, "Attribute name, at most 255 bytes")->required();
  sub->add_option("value", arguments->value, "Attribute value, at most 1024 bytes; default: empty");
  sub->add_flag("-d,--delete", arguments->remove, "Delete the attribute");
  sub->add_flag("-x,--exclusive", arguments->fresh, "Fail with exit code 3 if the attribute exists");
  sub->callback([&options, &client, arguments] { set(options, client, *arguments); });

  sub = add_vdi_command(*vdi, "getattr", "Show the attributes of a VDI", arguments->name);
  sub->footer(examples({{"dog vdi getattr vm1 owner", "print only the value"}, {"dog vdi getattr vm1", "show all"}}));
  sub->add_option("key", arguments->key, "Attribute name; default: all attributes");
  sub->callback([&options, &client, arguments] { get(options, client, *arguments); });
}

}  // namespace sd::dog

#include "apps/dog/services/service_admin.hpp"

#include <fmt/format.h>

#include "core/api/printable_text.hpp"
#include "core/services/http/relay.hpp"
#include "core/services/http/text.hpp"
#include "runtime/client/client_connection.hpp"
#include "runtime/net/address.hpp"

namespace sd::dog {

services::Holder find_holder(Client& client, const ServiceName& service, services::CatalogId catalog) {
  try {
    const std::string block = client.bytes(client.call(client::VdiRead{
        services::catalog_vdi(service.prefix, catalog), services::holder_offset, services::holder_size}));
    return services::decode_holder(std::as_bytes(std::span(block)));
  } catch (const CommandError& error) {
    if (error.code != exit_code::missing) throw;
  }
  return {};
}

json ask_service(const Options& options, Client& client, const ServiceName& service, const json& request) {
  const services::Holder holder = find_holder(client, service);
  if (holder.address.empty())
    throw CommandError(exit_code::missing,
                       fmt::format("this cluster has no {} yet; start a node with {}", service.title, service.option));
  const auto address = runtime::split_address(holder.address, std::nullopt);
  if (!address) throw CommandError(exit_code::system, address.error());
  const auto keys = keys_of(options);
  const std::string message = http::RelayLine{holder.secret, "dog", keys ? http::Via::admin : http::Via::http}.text() +
                              http::admin_request(holder.address, holder.secret, "Connection: close",
                                                  request.dump(-1, ' ', false, json::error_handler_t::replace));
  auto connection = runtime::ClientConnection::open(address->host, address->port, options.timeout_s * 1000, keys,
                                                    {&http::keyed_greeting, 1});
  const std::string text = connection ? connection->exchange_unframed(message).value_or("") : "";
  constexpr std::string_view version = "HTTP/1.1 ";
  const auto status = text.starts_with(version) ? http::parse_number(text.substr(version.size(), 3)).value_or(0) : 0;
  json reply = json::parse(text.substr(std::min(text.find("\r\n\r\n"), text.size())), nullptr, false);
  if (status == 0 || reply.is_discarded())
    throw CommandError(
        exit_code::system,
        fmt::format("no reply from the {} on {}; retry in a few seconds, when another node with {} has taken over",
                    service.title, client::printable(holder.address), service.option));
  if (status == 200) return reply;
  throw CommandError(
      status == 404   ? exit_code::missing
      : status == 409 ? exit_code::exists
      : status == 400 ? exit_code::usage
      : status == 503 ? exit_code::system
                      : exit_code::failed,
      client::printable(reply.value("error", fmt::format("the {} rejected the request", service.title))));
}

}  // namespace sd::dog

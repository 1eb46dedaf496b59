// Tells systemd how this process is: the protocol of sd_notify(3), for units of Type=notify.
#pragma once
#include <string>
#include <string_view>

namespace sd::runtime {

class ServiceManager {
 public:
  // Takes the socket's path from the environment (NOTIFY_SOCKET).
  ServiceManager();
  ~ServiceManager();
  ServiceManager(const ServiceManager&) = delete;
  ServiceManager& operator=(const ServiceManager&) = delete;

  bool listens() const { return fd_ >= 0; }
  // The service is up, and this is how it is; says only what is new.
  void ready(const std::string& status);
  // To be called every second or so. If the unit has WatchdogSec=, the manager restarts a service that falls silent.
  void alive() const;
  void stopping();

 private:
  void send(std::string_view text) const;

  int fd_ = -1;
  bool watched_ = false;
  std::string told_;
};

}  // namespace sd::runtime

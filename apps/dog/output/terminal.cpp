#include "apps/dog/output/terminal.hpp"

#include <fmt/format.h>
#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>
#include <sstream>

namespace sd::dog {

std::size_t columns_of(int fd, std::size_t otherwise) {
  struct winsize size{};
  return ::ioctl(fd, TIOCGWINSZ, &size) == 0 && size.ws_col > 0 ? size.ws_col : otherwise;
}

namespace {

// Two columns, of which the second has lines of its own.
class HelpFormatter final : public CLI::Formatter {
 public:
  std::string make_option(const CLI::Option* option, bool is_positional) const override {
    return row(make_option_name(option, is_positional) + make_option_opts(option), make_option_desc(option));
  }
  std::string make_subcommand(const CLI::App* command) const override {
    return row(command->get_display_name(true), command->get_description());
  }

 private:
  std::string row(const std::string& name, const std::string& text) const {
    const std::size_t begin = get_column_width(),
                      end = std::clamp<std::size_t>(columns_of(STDOUT_FILENO, 100), 60, 120);
    std::string out = "  " + name;
    std::size_t at = out.size();
    std::istringstream words(text);
    for (std::string word; words >> word;) {
      if (at + 1 > begin && (at < begin || at + 1 + word.size() > end || out.size() == 2 + name.size())) {
        out += "\n";
        at = 0;
      }
      const std::size_t space = at < begin ? begin - at : 1;
      out += std::string(space, ' ') + word;
      at += space + word.size();
    }
    return out + "\n";
  }
};

}  // namespace

std::shared_ptr<CLI::Formatter> help_formatter() { return std::make_shared<HelpFormatter>(); }

}  // namespace sd::dog

# Numbered jobs with Sidekiq. `test_numbered_jobs.py` describes the program.
require "sidekiq/cli" if ARGV[0] == "work"
require "sidekiq"
require "sidekiq/api"

Redis.silence_deprecations = true if defined?(Redis) && Redis.respond_to?(:silence_deprecations=)
options = { url: "redis://127.0.0.1:#{ENV.fetch("PORTS")}" }
options.update(network_timeout: ENV["TIMEOUT"].to_f, pool_timeout: ENV["TIMEOUT"].to_f) if ENV["TIMEOUT"]
Sidekiq.configure_client { |config| config.redis = options }
Sidekiq.configure_server { |config| config.redis = options }

class Numbered
  include Sidekiq::Worker
  sidekiq_options queue: ENV.fetch("QUEUE")

  def perform(number)
    File.write(ENV.fetch("DONE"), "#{number}\n", mode: "a")
  end
end

if ARGV[0] == "work"
  $stdout.sync = true
  $LOADED_FEATURES << __FILE__ # Sidekiq insists on a file to require
  Sidekiq::CLI.instance.parse(["--require", __FILE__, "--queue", ENV.fetch("QUEUE"), "--concurrency", "4"])
  Sidekiq.logger.level = Logger::WARN
  Sidekiq::CLI.instance.run
else
  $stdin.each_line { |line| Numbered.perform_async(Integer(line)) }
  stats = Sidekiq::Stats.new
  abort stats.inspect unless [stats.failed, stats.retry_size, stats.dead_size, stats.enqueued].all?(&:zero?)
end

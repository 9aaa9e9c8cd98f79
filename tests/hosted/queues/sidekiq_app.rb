# SPDX-License-Identifier: Apache-2.0
# A Sidekiq application. queues.py describes the interface.
require "sidekiq"
require "./settings"

class Record
  include Sidekiq::Job

  def perform(id)
    sleep 0.2
    sleep 0.2 while File.exist?("wait")
    File.write("done", "#{id}\n", mode: "a")
  end
end

if __FILE__ == $PROGRAM_NAME
  $stdout.sync = true
  Sidekiq.logger.level = Logger::WARN
  puts Sidekiq::VERSION
  $stdin.each_line(chomp: true) do |id|
    Record.perform_async(id)
    puts "acknowledged"
  rescue RedisClient::Error => error
    warn error.inspect
    puts "failed"
  end
end

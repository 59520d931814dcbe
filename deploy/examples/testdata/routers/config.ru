# The application that routers_test.go describes, in Sinatra.
require 'sinatra/base'

class Routers < Sinatra::Base
  def served(handler, project = '')
    [200, { 'X-Served' => "#{handler}=#{env['HTTP_X_API_KEY'].to_s.unpack1('H*')}", 'X-Project' => project.unpack1('H*') }, []]
  end

  get('/') { served('home') }
  get('/v1/orders') { served('orders') }
  get('/v1/orders/*') { served('orders') }
  get('/projects/:project/export') { |project| served('export', project) }
  post('/login') { served('login') }
end

unless ENV.fetch('LIMITER').empty?
  require "#{ENV.fetch('SNIPPETS')}/weir.rb"
  use Weir
end
run Routers
